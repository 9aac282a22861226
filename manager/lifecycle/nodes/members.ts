// Raft membership and reachability, as the cluster API needs them. The store holds a node's desired role, and this is
// its current one.

import { plural } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type Node, ManagerStatus_Reachability } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";

export interface MemberInfo {
  readonly nodeId: string;
  /** host:port */
  readonly addr: string;
  readonly isLeader: boolean;
  readonly isReachable: boolean;
  /** A learner does not count towards the quorum yet. */
  readonly isLearner: boolean;
}

/** Returns the node with its current leadership and reachability, for display. */
export function withManagerStatus(node: NormalizedNode, members: readonly MemberInfo[]): Node {
  const member = members.find(({ nodeId }) => nodeId === node.id);
  if (member?.isLearner === true && node.managerStatus === undefined) return node;
  if (member === undefined) {
    if (node.managerStatus === undefined) return node;
    const { addr } = node.managerStatus;
    return { ...node, managerStatus: { addr, leader: false, reachability: ManagerStatus_Reachability.UNREACHABLE } };
  }
  const { REACHABLE, UNREACHABLE } = ManagerStatus_Reachability;
  const reachability = member.isReachable ? REACHABLE : UNREACHABLE;
  return { ...node, managerStatus: { addr: member.addr, leader: member.isLeader, reachability } };
}

/** Returns Docker's error message if this manager cannot be demoted, otherwise undefined. */
export function demotionProblem(
  node: NormalizedNode,
  group: { readonly nodes: readonly NormalizedNode[]; readonly members: readonly MemberInfo[] },
): string | undefined {
  const staying = group.nodes.filter((each) => each.id !== node.id && each.spec.role === NodeRole.MANAGER);
  if (staying.length === 0) return "attempting to demote the last manager of the swarm";
  if (!group.members.some((member) => member.nodeId === node.id && !member.isLearner)) return undefined;
  // A learner with a status has caught up, and gets its vote before a working voter is removed.
  const left = group.members.filter(({ isLearner, isReachable, nodeId }) =>
    staying.some(
      ({ id, managerStatus }) => id === nodeId && (!isLearner || (isReachable && managerStatus !== undefined)),
    ),
  );
  const silent = left.filter((member) => !member.isReachable);
  if (left.length - silent.length > left.length / 2) return undefined;
  const names = staying.filter((each) => silent.some(({ nodeId }) => nodeId === each.id)).map(nodeName);
  return `can't remove member from the raft: this would result in a loss of quorum (of the ${left.length} remaining managers, ${names.sort().join(", ")} cannot be reached); start or demote ${plural(names.length, "that one", "those")} first`;
}

/**
 * Warns that a new manager may get no vote while another voter is unreachable (see `mayVote` in
 * manager/lifecycle/membership/role-actions.ts). `node` has its new spec.
 */
export function promotionWarnings(
  node: NormalizedNode,
  group: { readonly nodes: readonly NormalizedNode[]; readonly members: readonly MemberInfo[] },
): readonly WarningText[] {
  if (node.spec.role !== NodeRole.MANAGER || node.role === NodeRole.MANAGER) return [];
  const silentIds = group.members.filter((each) => !each.isLearner && !each.isReachable).map(({ nodeId }) => nodeId);
  return group.nodes
    .filter(({ id, spec }) => silentIds.includes(id) && spec.role === NodeRole.MANAGER)
    .map((silent) =>
      asWarning(
        "quorum",
        `manager ${nodeName(silent)} cannot be reached, so ${nodeName(node)} may not count toward the quorum until you start or demote it`,
      ),
    );
}

/** Resolves once the other managers have what this node stores outside the Raft log. Throws FailedPrecondition. */
export type BeforeDemotion = (nodeId: string, signal: AbortSignal) => Promise<void>;
