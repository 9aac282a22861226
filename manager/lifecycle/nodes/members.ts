// Raft membership and reachability, as the cluster API needs them. The store holds a node's desired role, and this is
// its current one.

import { plural } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type Node, ManagerStatus_Reachability } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import {
  type VoterHealth,
  canVote,
  spareVotes,
  voterFault,
  voterFaultsText,
} from "../../../proto/model/node-health.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";

export interface MemberInfo extends VoterHealth {
  readonly nodeId: string;
  /** host:port */
  readonly addr: string;
  readonly isLeader: boolean;
  /** A learner does not count towards the quorum yet. */
  readonly isLearner: boolean;
}

/** Returns the node with its current leadership and health, for display. */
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
  const status = { addr: member.addr, leader: member.isLeader, reachability };
  return { ...node, managerStatus: member.isDiskFull ? { ...status, isDiskFull: true } : status };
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
  const left = staying.flatMap((each) =>
    group.members
      .filter((member) => member.nodeId === each.id)
      .filter((member) => !member.isLearner || (canVote(member) && each.managerStatus !== undefined))
      .map((member) => ({ ...member, name: nodeName(each) })),
  );
  if (spareVotes(left) >= 0) return undefined;
  const faults = left.flatMap((member) => voterFault(member) ?? []);
  const fixes = [faults.includes("unreachable") && "start", faults.includes("disk-full") && "free space on"];
  return `can't remove member from the raft: this would result in a loss of quorum (of the ${left.length} remaining managers, ${voterFaultsText(left, ({ name }) => name)}); ${fixes.filter(Boolean).join(", ")} or demote ${plural(faults.length, "that one", "those")} first`;
}

/**
 * Warns that a new manager may get no vote while another voter cannot vote (see `mayVote` in
 * manager/lifecycle/membership/role-actions.ts). `node` has its new spec.
 */
export function promotionWarnings(
  node: NormalizedNode,
  group: { readonly nodes: readonly NormalizedNode[]; readonly members: readonly MemberInfo[] },
): readonly WarningText[] {
  if (node.spec.role !== NodeRole.MANAGER || node.role === NodeRole.MANAGER) return [];
  return group.members
    .filter((member) => !member.isLearner && !canVote(member))
    .flatMap((member) => {
      const other = group.nodes.find(({ id, spec }) => id === member.nodeId && spec.role === NodeRole.MANAGER);
      if (other === undefined) return [];
      const [fault, fix] =
        voterFault(member) === "disk-full" ? ["has a full disk", "free space on"] : ["cannot be reached", "start"];
      return asWarning(
        "quorum",
        `manager ${nodeName(other)} ${fault}, so ${nodeName(node)} may not count toward the quorum until you ${fix} or demote it`,
      );
    });
}

/** Resolves once the other managers have what this node stores outside the Raft log. Throws FailedPrecondition. */
export type BeforeDemotion = (nodeId: string, signal: AbortSignal) => Promise<void>;
