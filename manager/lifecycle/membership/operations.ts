// Role changes and the automatic replacement of a manager as long operations.

import { type ManagerReplacement, ManagerReplacement_State as State } from "../../../proto/gen/managers.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { type Described, type OperationSource, type Outcome, subject } from "../../operations/source.ts";
import { LEADER_AUTHOR, type ReadTx } from "../../persistence/store/tx.ts";

/** A role change runs while the requested role differs from the one in the node's certificate. */
export const roleChanges: OperationSource = {
  kind: "role-change",
  running: (view) =>
    view.nodes
      .all()
      .filter(({ role, spec }) => role !== spec.role)
      .map((node) => describedChange(node, node.spec.role)),
  ended: (view) =>
    view.nodes.all().flatMap((node) =>
      [NodeRole.MANAGER, NodeRole.WORKER].flatMap((role) => {
        if (role !== node.spec.role) return { ...describedChange(node, role), outcome: "cancelled" as Outcome };
        return role === node.role ? { ...describedChange(node, role), outcome: "succeeded" } : [];
      }),
    ),
};

function describedChange(node: NormalizedNode, role: NodeRole): Described {
  const name = nodeName(node);
  const start = node.roleChangeStart?.role === role ? node.roleChangeStart : undefined;
  return {
    key: `${node.id}/${role}`,
    subjects: [subject("node", name)],
    summary: `the role of ${name} is changing`,
    author: start?.author,
    startedAtMs: start?.startedAtMs,
  };
}

export const replacements: OperationSource = {
  kind: "replacement",
  running: (view) =>
    latestReplacement(view)
      .filter(({ state }) => state === State.RUNNING)
      .map((each) => ({ ...describedReplacement(view, each), waiting: `${each.newNodeName} to join the managers` })),
  ended: (view) =>
    latestReplacement(view)
      .filter(({ state }) => state !== State.RUNNING)
      .map((each) => ({ ...describedReplacement(view, each), outcome: outcomeOf(each) })),
};

function latestReplacement(view: ReadTx): readonly ManagerReplacement[] {
  return view.clusters.all().flatMap(({ managers }) => managers?.replacement ?? []);
}

function describedReplacement(view: ReadTx, replacement: ManagerReplacement): Described {
  const { newNodeId, newNodeName, oldNodeName, promotedByUser, startedAtMs } = replacement;
  const start = view.nodes.get(newNodeId)?.roleChangeStart;
  const promoter = start?.role === NodeRole.MANAGER ? start.author : undefined;
  return {
    key: `${newNodeId}/${startedAtMs}`,
    subjects: [oldNodeName, newNodeName].flatMap((name) => (name === "" ? [] : subject("node", name))),
    summary: `${newNodeName} is ${oldNodeName === "" ? "becoming a manager" : `replacing manager ${oldNodeName}`}`,
    author: promotedByUser ? promoter : LEADER_AUTHOR,
    startedAtMs,
  };
}

function outcomeOf({ reason, state }: ManagerReplacement): Outcome {
  if (state === State.COMPLETED) return "succeeded";
  return state === State.CANCELLED ? "cancelled" : { error: reason };
}
