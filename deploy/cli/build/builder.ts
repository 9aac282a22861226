// `tsswarm builder`: runs builds and manages this node's build cache.

import type { Command } from "commander";
import { parseBytes, printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { printList } from "../format/list.ts";
import { FORMAT_HELP, collectFilter } from "../options.ts";
import { CACHE_COLUMNS, type CachePruning, cacheRecords, cacheRow, pruneCache } from "./cache.ts";
import { addBuild } from "./flags.ts";

export function addBuilder(command: Command, context: Context): void {
  addBuild(command.command("build"), context);

  command
    .command("du")
    .description("List the build cache")
    .option("--format <string>", FORMAT_HELP)
    .action(async (options: { format?: string }) => {
      const rows = (await cacheRecords(context)).map((record) => cacheRow(record, context.now()));
      const columns = [...CACHE_COLUMNS, ["DESCRIPTION", "Description"] as const];
      printList(context, { rows, columns, id: "ID" }, options);
    });

  command
    .command("prune")
    .description("Remove build cache")
    .option("-a, --all", "Remove all unused build cache, not just dangling ones")
    .option("--filter <filter>", 'Provide filter values (e.g. "until=24h")', collectFilter)
    .option("-f, --force", "Do not prompt for confirmation")
    .option("--keep-storage <bytes>", "Amount of disk space to keep for cache", parseBytes)
    .action(async (options: CachePruning & { force?: boolean }) => {
      const warning = asWarning(
        "deletion-requested",
        `WARNING! This will remove all ${options.all === true ? "" : "dangling "}build cache.`,
      );
      if (options.force !== true && !(await confirmed(context, warning))) return;
      const sizeBytes = await pruneCache(context, options);
      print(context, `Total reclaimed space: ${printDecimalBytes(sizeBytes, 4)}`);
    });
}
