// Computes the next steps that bring each node to the role in its spec, from the stored nodes and the Raft members.
// Pure: role-manager.ts executes them. Roles follow SwarmKit's role manager (manager/role_manager.go).

import { type ManagerReplacement, ManagerReplacement_State } from "../../../proto/gen/managers.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { canVote, voterFault } from "../../../proto/model/node-health.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { MemberView } from "../../persistence/replication/group-log.ts";
import { healthOf, isReadyToVote } from "../../persistence/replication/membership-view.ts";

export type RoleAction =
  /** The node's next certificate will be a manager certificate, which lets it join the Raft group. */
  | { readonly kind: "makeManager"; readonly nodeId: string }
  /** The learner has caught up and is healthy, so it becomes a voter. */
  | { readonly kind: "promote"; readonly nodeId: string; readonly raftId: number }
  /** Stores the manager's address. */
  | { readonly kind: "noteAddress"; readonly nodeId: string; readonly addr: string }
  /** Stores whether the manager's disk is full, for the passes, which read only the store. */
  | { readonly kind: "noteDisk"; readonly nodeId: string; readonly isFull: boolean }
  /**
   * Clears the address before removal. A manager without one is not treated as lost, and can rejoin if the demotion is
   * undone.
   */
  | { readonly kind: "forgetAddress"; readonly nodeId: string }
  /** Cancels the demotion of a manager that a forced new cluster has made the only one. */
  | { readonly kind: "stay"; readonly nodeId: string }
  /** The leader is being demoted, so another manager must take over and remove it. */
  | { readonly kind: "handOver"; readonly nodeId: string }
  | { readonly kind: "removeMember"; readonly nodeId: string; readonly raftId: number }
  /**
   * The node is not a Raft member, so its next certificate will be a worker's. `lost` means that a forced new cluster
   * dropped it.
   */
  | { readonly kind: "makeWorker"; readonly nodeId: string; readonly lost: boolean };

export interface RoleView {
  readonly nodes: readonly NormalizedNode[];
  readonly members: readonly MemberView[];
  /** Nodes with a join in progress, whose membership the join handler is changing. */
  readonly joining: ReadonlySet<string>;
  readonly replacement?: ManagerReplacement | undefined;
}

/** Returns all actions that are possible now, with at most one membership change, which comes last. */
export function roleActions(view: RoleView): readonly RoleAction[] {
  const nodes = view.nodes.filter((node) => !view.joining.has(node.id));
  const members = view.members.filter((member) => !view.joining.has(member.nodeId));
  const known = new Set(nodes.map((node) => node.id));
  const actions: RoleAction[] = nodes.flatMap((node) => roleAction(node, view) ?? []);
  for (const { nodeId, raftId, isSelf } of members)
    if (!known.has(nodeId) && !isSelf) actions.push({ kind: "removeMember", nodeId, raftId });
  // Members that cannot vote are removed first, because until they are gone, the quorum may need every working voter.
  const works = ({ nodeId }: RoleAction): number =>
    Number(members.some((each) => each.nodeId === nodeId && canVote(healthOf(each))));
  const [change] = actions
    .filter(isMembershipChange)
    .sort((a, b) => ORDER[a.kind] - ORDER[b.kind] || works(a) - works(b));
  return [...actions.filter((action) => !isMembershipChange(action)), ...(change === undefined ? [] : [change])];
}

/** Add voters before removing any, unless `mayVote` objects, and remove the leader last. */
const ORDER = { promote: 0, removeMember: 1, handOver: 2 } as const;

function isMembershipChange(action: RoleAction): action is RoleAction & { readonly kind: keyof typeof ORDER } {
  return action.kind in ORDER;
}

/** Returns one node's next action. */
export function roleAction(node: NormalizedNode, view: RoleView): RoleAction | undefined {
  const { id: nodeId, managerStatus, role, spec } = node;
  const member = view.members.find((each) => each.nodeId === nodeId);
  if (spec.role === NodeRole.MANAGER) {
    if (role !== NodeRole.MANAGER) return { kind: "makeManager", nodeId };
    // A node that is joining or leaving has no manager status, so one that has a status was dropped without a demotion.
    if (member === undefined) return managerStatus && { kind: "makeWorker", nodeId, lost: true };
    const { addr, isCaughtUp, isDiskFull, isLearner, raftId, reachable } = member;
    if (isLearner && !(isCaughtUp && reachable)) return undefined;
    if (isLearner && isReadyToVote(member) && mayVote(nodeId, view)) return { kind: "promote", nodeId, raftId };
    // A learner that waits for its vote already serves as a manager.
    if (managerStatus?.addr !== addr) return { kind: "noteAddress", nodeId, addr };
    // A leader with a full disk could not store this. Its successor does.
    if (isDiskFull && member.isSelf) return undefined;
    const isFull = voterFault(healthOf(member)) === "disk-full";
    return isFull === (managerStatus.isDiskFull === true) ? undefined : { kind: "noteDisk", nodeId, isFull };
  }
  if (member?.isSelf === true) return { kind: view.members.length === 1 ? "stay" : "handOver", nodeId };
  if (member !== undefined)
    return managerStatus === undefined
      ? { kind: "removeMember", nodeId, raftId: member.raftId }
      : { kind: "forgetAddress", nodeId };
  if (role === NodeRole.MANAGER || managerStatus !== undefined) return { kind: "makeWorker", nodeId, lost: false };
  return undefined;
}

/**
 * Whether a learner that has caught up may become a voter now. If one of three voters is dead or full, a fourth raises the
 * quorum to three, so the failure of any working voter, including the new one, would stop the cluster. The learner
 * therefore waits until that voter recovers or is removed.
 */
function mayVote(nodeId: string, { members, nodes, replacement }: RoleView): boolean {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const running = replacement?.state === ManagerReplacement_State.RUNNING ? replacement : undefined;
  const isReplacing = voters.length === 1 || voters.some((voter) => voter.nodeId === running?.oldNodeId);
  const heldId = isReplacing ? running?.newNodeId : undefined;
  const stays = (member: MemberView): boolean =>
    nodes.some(({ id, spec }) => id === member.nodeId && spec.role === NodeRole.MANAGER);
  const silent = voters.filter((voter) => !canVote(healthOf(voter)));
  if (nodeId === heldId || !silent.every(stays)) return false;
  if (silent.length === 0 || voters.length - silent.length > (voters.length + 1) / 2) return true;
  // A working voter is being demoted, and cannot leave until this learner takes its place.
  if (!voters.every(stays)) return true;
  // One more voter would not help, but two together let the cluster survive another failure.
  const ready = members.filter((each) => each.isLearner && isReadyToVote(each) && stays(each));
  return ready.filter((each) => each.nodeId !== heldId).length > 1;
}
