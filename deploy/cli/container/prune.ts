// `tsswarm container prune`.

import type { Command } from "commander";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { type PruneOptions, collectFilter, filtersOf } from "../options.ts";
import { printPruned } from "../pruned.ts";

export function addPrune(command: Command, context: Context): void {
  command
    .option("--filter <filter>", "Provide filter values (label, label!, until)", collectFilter)
    .option("-f, --force", "Do not prompt for confirmation")
    .action(async ({ filter, force }: PruneOptions) => {
      if (
        force !== true &&
        !(await confirmed(
          context,
          asWarning("deletion-requested", "WARNING! This will remove all stopped containers."),
        ))
      )
        return;
      const pruned = await (await context.containers()).prune(filtersOf(filter));
      printPruned(context, { what: "containers", lines: pruned.ContainersDeleted ?? [] });
      print(context, `Total reclaimed space: ${printDecimalBytes(pruned.SpaceReclaimed, 4)}`);
    });
}
