// Removes stopped containers, for `container prune` and `system prune`.

import type { Command } from "commander";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { type PruneOptions, collectFilter, filtersOf } from "../options.ts";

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
      print(context, `Total reclaimed space: ${printDecimalBytes(await pruneContainers(context, filter), 4)}`);
    });
}

/** Prints the removed IDs and returns the number of bytes reclaimed. */
export async function pruneContainers(context: Context, filter: readonly string[] | undefined): Promise<number> {
  const pruned = await (await context.containers()).prune(filtersOf(filter));
  const ids = pruned.ContainersDeleted ?? [];
  if (ids.length > 0) print(context, `Deleted Containers:\n${ids.join("\n")}\n\n`);
  return pruned.SpaceReclaimed;
}
