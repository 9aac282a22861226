// The features of the mixed workload.

import { backups } from "./backups.ts";
import { controlFeatures } from "./control/features.ts";
import { deploys } from "./deploys.ts";
import { drains } from "./drains.ts";
import { failovers } from "./failovers.ts";
import type { Feature, World } from "./feature.ts";
import { hostPaths } from "./host-paths.ts";
import { keptVolumes } from "./kept-volumes.ts";
import { links } from "./links.ts";
import { moves } from "./moves.ts";
import { remedies } from "./remedies.ts";
import { sentFiles } from "./sent-files.ts";
import { soleWriters } from "./sole-writers.ts";
import { undo } from "./undo.ts";
import { updates } from "./updates.ts";
import { upkeep } from "./upkeep.ts";
import { previews } from "./previews.ts";

export function createFeatures(world: World): readonly Feature[] {
  const features: readonly Feature[] = [
    ...[drains, moves, failovers, links, backups, updates, upkeep, previews, soleWriters, keptVolumes].map((create) =>
      create(world),
    ),
    hostPaths(world),
    sentFiles(world),
    undo(world),
    ...controlFeatures(world, (view) => {
      for (const { restored } of features) restored?.(view);
    }),
    remedies(world),
    // Last, because its repair deploys to the repaired cluster.
    deploys(world, (spec) => features.reduce((result, { configure }) => configure?.(result) ?? result, spec)),
  ];
  return features;
}
