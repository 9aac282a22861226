// Tells whether the migrations of a release have run on the cluster's state (manager/lifecycle/migrations/).

import type { Cluster } from "../gen/objects.ts";
import type { Feature } from "./feature-finder.ts";

export const MIGRATED_LEVEL: Feature = {
  level: 5,
  what: "migrating the cluster's state",
  fields: ["Cluster.migratedLevel?"],
  otherwise: "refuse",
};

/** While it is false, a default that the release of this level changed keeps its old meaning. */
export function isMigrated(
  view: { readonly clusters: { all(): readonly Pick<Cluster, "migratedLevel">[] } },
  level: number,
): boolean {
  return view.clusters.all().every(({ migratedLevel = 0 }) => migratedLevel >= level);
}
