// `tsswarm system prune`: removes this node's unused data and, on a manager, unused cluster networks.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { checkPruneFilters } from "../../../proto/model/prune-filters.ts";
import { cacheRecords, pruneCache } from "../build/cache.ts";
import { confirmed } from "../confirm.ts";
import { pruneContainers } from "../container/prune.ts";
import { type Context, print } from "../context.ts";
import { pruneImages } from "../image/prune.ts";
import { pruneNetworks } from "../network/prune.ts";
import { type PruneOptions, collectFilter, filtersOf } from "../options.ts";
import { removeUnusedVolumes } from "../volume/prune.ts";

interface Options extends PruneOptions {
  readonly volumes?: boolean;
}

export function addSystemPrune(command: Command, context: Context): void {
  command
    .description("Remove unused data")
    .option("-a, --all", "Remove all unused images not just dangling ones")
    .option("--filter <filter>", "Provide filter values (label, label!, until)", collectFilter)
    .option("-f, --force", "Do not prompt for confirmation")
    .option("--volumes", "Prune anonymous volumes")
    .action((options: Options) => prune(context, options));
}

async function prune(context: Context, options: Options): Promise<void> {
  const { all = false, filter, volumes = false } = options;
  const given = filtersOf(filter);
  // Every step must accept the filters before the first one removes anything.
  checkPruneFilters(given, context.now());
  if (volumes && given.some(({ key }) => key === "until"))
    throw invalid('The "until" filter is not supported with "--volumes"');
  const { isManager } = await (await context.local()).info({}, { signal: context.signal });
  // The cache has no labels.
  const takesCache = given.every(({ key }) => key !== "label");
  const what = [
    "all stopped containers",
    `all networks not used by at least one ${isManager ? "service or " : ""}container`,
    ...(volumes ? ["all anonymous volumes not used by at least one container"] : []),
    all ? "all images without at least one container associated to them" : "all dangling images",
    ...(takesCache ? [all ? "all build cache" : "unused build cache"] : []),
  ];
  const warning = asWarning(
    "deletion-requested",
    `WARNING! This will remove:\n${what.map((each) => `  - ${each}\n`).join("")}`,
  );
  if (options.force !== true && !(await confirmed(context, warning))) return;
  const filters = filter === undefined ? {} : { filter };
  const containerBytes = await pruneContainers(context, filter);
  await pruneNetworks(context, { ...filters, force: true });
  const volumeBytes = volumes ? await removeUnusedVolumes(context, filters) : 0;
  const cache = takesCache ? await cacheRecords(context) : [];
  const imageBytes = await pruneImages(context, { ...filters, all });
  const gone = cache.length > 0 ? (await pruneCache(context, { ...filters, all })).ids : new Set();
  // Cache records shared with an image were already counted with that image.
  const cacheBytes = cache.reduce((sum, { ID, Shared, Size }) => (gone.has(ID) && !Shared ? sum + Size : sum), 0);
  const bytes = containerBytes + volumeBytes + imageBytes + cacheBytes;
  print(context, `Total reclaimed space: ${printDecimalBytes(bytes, 4)}`);
}
