// Asks a node how much data its volumes hold, for plans.

import type { StreamFrame } from "../../../proto/gen/streams.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { type NodeQueryDeps, queryNode } from "./query-nodes.ts";

const MEASURE_TIMEOUT_MS = 10_000;

/** Returns bytes by name. A size is undefined if the node does not respond in time. */
export async function measureVolumes(
  deps: NodeQueryDeps,
  { names, node }: { readonly node: NormalizedNode; readonly names: readonly string[] },
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number | undefined>> {
  const sizes = new Map<string, number | undefined>(names.map((name) => [name, undefined]));
  const take = (frame: StreamFrame["frame"]): boolean => {
    for (const { name, sizeBytes } of frame?.$case === "volumes" ? frame.value.volumes : [])
      if (sizes.has(name)) sizes.set(name, sizeBytes);
    return [...sizes.values()].includes(undefined);
  };
  const kind = { $case: "volumes", value: { sizes: true, labels: [] } } as const;
  await queryNode(deps, { node, kind, ms: MEASURE_TIMEOUT_MS, take }, signal);
  return sizes;
}
