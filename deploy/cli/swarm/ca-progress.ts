// Shows which nodes a root CA rotation is waiting for.

import { RootRotation_Phase as Phase } from "../../../proto/gen/ca-rotation.ts";
import { NodeStatus_State, type RootCa } from "../../../proto/gen/objects.ts";
import { hasCaughtUp, targetRoot } from "../../../proto/model/ca-rotation.ts";
import { nodeName } from "../../../proto/model/node-name.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";

const NODES_SHOWN_MAX = 15;

const STEPS: Readonly<Record<number, string>> = {
  [Phase.TRUST]: "1/3 trusting the new root",
  [Phase.ISSUE]: "2/3 renewing certificates",
  [Phase.RETIRE]: "3/3 dropping the old root",
};

export function progressLines(rootCa: RootCa, nodes: readonly NormalizedNode[]): readonly string[] {
  const digest = `desired root digest: ${targetRoot(rootCa).caDigest}`;
  const step = STEPS[rootCa.rotation?.phase ?? -1];
  if (step === undefined) return [digest, `rotated: ${nodes.length}/${nodes.length} nodes`];
  const waiting = nodes.filter((node) => !hasCaughtUp(node, rootCa));
  const lines = waiting.map((node) => `  ${nodeName(node)}: ${stateOf(node)}`).sort();
  const more = lines.length > NODES_SHOWN_MAX ? [`  and ${lines.length - NODES_SHOWN_MAX} more`] : [];
  return [
    digest,
    `${step}: ${nodes.length - waiting.length}/${nodes.length} nodes`,
    ...lines.slice(0, NODES_SHOWN_MAX),
    ...more,
  ];
}

function stateOf({ status }: NormalizedNode): string {
  if (status.state === NodeStatus_State.READY) return "in progress";
  return "not connected; start it, or remove it with `tsswarm node rm`";
}
