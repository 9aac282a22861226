// `tsswarm image prune`.

import type { Command } from "commander";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { pruneImages } from "../../client/operations/system/prune.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { type PruneOptions, collectFilter, filtersOf } from "../options.ts";
import { printPruned } from "../pruned.ts";

const ALL = asWarning(
  "deletion-requested",
  "WARNING! This will remove all images without at least one container associated to them.",
);
const DANGLING = asWarning("deletion-requested", "WARNING! This will remove all dangling images.");

export function addPrune(command: Command, context: Context): void {
  command
    .description("Remove unused images")
    .option("-a, --all", "Remove all unused images, not just dangling ones")
    .option("--filter <filter>", "Provide filter values (label, label!, until)", collectFilter)
    .option("-f, --force", "Do not prompt for confirmation")
    .action(async (options: PruneOptions) => {
      if (options.force !== true && !(await confirmed(context, options.all === true ? ALL : DANGLING))) return;
      const pruned = await pruneImages(
        context,
        filtersOf([...(options.filter ?? []), `dangling=${options.all !== true}`]),
      );
      printPruned(context, pruned);
      print(context, `Total reclaimed space: ${printDecimalBytes(pruned.bytes, 4)}`);
    });
}
