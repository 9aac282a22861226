// Records who began a node's drain or role change, and when.

import { NodeSpec_Availability, type NodeSpec } from "../../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

/** Returns the node with the new spec. Repeating or forcing a drain continues it, so its start stays. */
export function withNodeSpec(tx: WriteTx, node: NormalizedNode, spec: NodeSpec): NormalizedNode {
  const start = { author: tx.author, startedAtMs: tx.atMs };
  const earlierAvailability = node.spec.availability;
  const beginsDrain = spec.availability === NodeSpec_Availability.DRAIN && spec.availability !== earlierAvailability;
  return {
    ...node,
    spec,
    ...(beginsDrain && { drainStart: { ...start, earlierAvailability } }),
    ...(spec.role !== node.spec.role && { roleChangeStart: { ...start, role: spec.role } }),
  };
}
