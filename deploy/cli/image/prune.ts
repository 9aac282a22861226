// `tsswarm image prune`, also used by `system prune`.

import type { Command } from "commander";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { pruneRequest } from "../../docker/json/image-requests.ts";
import { confirmed } from "../confirm.ts";
import { type Context, inform, print } from "../context.ts";
import { type PruneOptions, collectFilter, filtersOf } from "../options.ts";

/** Removing many layers can take minutes. */
const PRUNE_MS = 600_000;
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
      const bytes = await pruneImages(context, options);
      print(context, `Total reclaimed space: ${printDecimalBytes(bytes, 4)}`);
    });
}

/** Prints the removed images and returns the number of bytes reclaimed. */
export async function pruneImages(context: Context, { all, filter }: PruneOptions): Promise<number> {
  const request = pruneRequest(filtersOf([...(filter ?? []), `dangling=${all !== true}`]), context.now());
  const local = await context.local();
  const { deleted, kept, reclaimedBytes, untagged } = await local.pruneImages(request, {
    signal: context.signal,
    timeoutMs: PRUNE_MS,
  });
  const lines = [...untagged.map((name) => `untagged: ${name}`), ...deleted.map((digest) => `deleted: ${digest}`)];
  if (lines.length > 0) print(context, `Deleted Images:\n${lines.join("\n")}\n\n`);
  for (const message of kept) inform(context, message);
  return reclaimedBytes;
}
