// The features of the mixed workload.

import { deploys } from "./deploys.ts";
import type { Feature, World } from "./feature.ts";

export function createFeatures(world: World): readonly Feature[] {
  const features: readonly Feature[] = [
    deploys(world, (spec) => features.reduce((result, { configure }) => configure?.(result) ?? result, spec)),
  ];
  return features;
}
