// Counts the replicas that a limit per node leaves no room for, and rejects a change that adds to them.

import { preconditionError } from "../../base/errors.ts";
import { type WarningText, asWarning } from "../../base/warning.ts";
import type { NormalizedNode, NormalizedServiceSpec } from "../objects.ts";
import { hasRegistered } from "../registered.ts";
import { replicasOf } from "./mode.ts";
import { meetsPlacement } from "./placement.ts";

/**
 * Nodes that are down or drained count as room, so only another node can start these replicas. An autoscaled service
 * needs only its minimum.
 */
export function surplusOf(
  nodes: readonly NormalizedNode[],
  spec: NormalizedServiceSpec,
  replicas: number = spec.autoscale?.min ?? replicasOf(spec) ?? 0,
): number {
  const { placement } = spec.task;
  if (placement.maxReplicasPerNode === 0) return 0;
  const eligible = nodes.filter((node) => hasRegistered(node) && meetsPlacement(node, placement));
  const room = placement.maxReplicasPerNode * eligible.length;
  return room === 0 ? 0 : Math.max(0, replicas - room);
}

/** Throws FailedPrecondition. A service that already has such replicas can still be updated. */
export function checkRoom(
  nodes: readonly NormalizedNode[],
  { before, spec }: { readonly before?: NormalizedServiceSpec | undefined; readonly spec: NormalizedServiceSpec },
): void {
  const surplus = surplusOf(nodes, spec);
  if (surplus <= (before === undefined ? 0 : surplusOf(nodes, before))) return;
  const replicas = spec.autoscale?.min ?? replicasOf(spec) ?? 0;
  throw preconditionError(
    `only ${replicas - surplus} of ${replicas} replicas can run, because the limit is ${spec.task.placement.maxReplicasPerNode} per node: add nodes, request fewer replicas, or raise --replicas-max-per-node (in a stack file, max_replicas_per_node); for one task on every node, use the global mode`,
  );
}

export function surplusWarning(surplus: number): WarningText | undefined {
  return surplus > 0
    ? asWarning("tasks-wait", `${surplus} more will start when there are more nodes (max_replicas_per_node)`)
    : undefined;
}
