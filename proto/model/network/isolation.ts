// Finds the nodes that do not enforce the cluster's network isolation.

import { shortList } from "../../base/text.ts";
import type { Node } from "../../gen/objects.ts";
import { NETWORK_ISOLATION } from "../features.ts";
import { firstReleaseOfLevel, levelOfVersion } from "../levels.ts";

/** Names the nodes whose release ignores the setting. Returns undefined if there are none. */
export function unisolatedNodesWarning(nodes: readonly Node[]): string | undefined {
  const NAMED_MAX = 5;
  const older = nodes
    .flatMap(({ description }) => description ?? [])
    .filter(({ engineVersion }) => engineVersion !== "" && levelOfVersion(engineVersion) < NETWORK_ISOLATION.level)
    .map(({ hostname }) => hostname)
    .sort();
  if (older.length === 0) return undefined;
  return `tasks on ${shortList(older, NAMED_MAX)} are not isolated: upgrade to tsswarm ${firstReleaseOfLevel(NETWORK_ISOLATION.level)} or later there`;
}
