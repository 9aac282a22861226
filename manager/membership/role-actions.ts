// Computes the next steps that bring each node to the role in its spec, from the stored nodes and the Raft members.
// Pure: role-manager.ts executes them. Roles follow SwarmKit's role manager (manager/role_manager.go).

import { NodeRole } from "../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../proto/model/objects.ts";
import type { MemberView } from "./group-log.ts";

export type RoleAction =
  /** The node's next certificate will be a manager certificate, which lets it join the Raft group. */
  | { readonly kind: "makeManager"; readonly nodeId: string }
  /** The learner has caught up and is reachable, so it becomes a voter. */
  | { readonly kind: "promote"; readonly nodeId: string; readonly raftId: number }
  /** Stores the manager's address. */
  | { readonly kind: "noteAddress"; readonly nodeId: string; readonly addr: string }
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
}

/** Returns all actions that are possible now, with at most one membership change, which comes last. */
export function roleActions(view: RoleView): readonly RoleAction[] {
  const nodes = view.nodes.filter((node) => !view.joining.has(node.id));
  const members = view.members.filter((member) => !view.joining.has(member.nodeId));
  const memberOf = new Map(members.map((member) => [member.nodeId, member]));
  const known = new Set(nodes.map((node) => node.id));
  const isAlone = view.members.length === 1;
  const actions: RoleAction[] = nodes.flatMap(
    (node) => roleAction(node, { member: memberOf.get(node.id), isAlone }) ?? [],
  );
  for (const { nodeId, raftId, isSelf } of members)
    if (!known.has(nodeId) && !isSelf) actions.push({ kind: "removeMember", nodeId, raftId });
  const [change] = actions.filter(isMembershipChange).sort((a, b) => ORDER[a.kind] - ORDER[b.kind]);
  return [...actions.filter((action) => !isMembershipChange(action)), ...(change === undefined ? [] : [change])];
}

/** Add voters before removing any, and remove the leader last. */
const ORDER = { promote: 0, removeMember: 1, handOver: 2 } as const;

function isMembershipChange(action: RoleAction): action is RoleAction & { readonly kind: keyof typeof ORDER } {
  return action.kind in ORDER;
}

/** Returns one node's next action. `isAlone` is true if the Raft group has one member. */
export function roleAction(
  node: NormalizedNode,
  { isAlone, member }: { readonly member: MemberView | undefined; readonly isAlone: boolean },
): RoleAction | undefined {
  const { id: nodeId, managerStatus, role, spec } = node;
  if (spec.role === NodeRole.MANAGER) {
    if (role !== NodeRole.MANAGER) return { kind: "makeManager", nodeId };
    // A node that is joining or leaving has no manager status, so one that has a status was dropped without a demotion.
    if (member === undefined) return managerStatus && { kind: "makeWorker", nodeId, lost: true };
    const { addr, isCaughtUp, isLearner, raftId, reachable } = member;
    if (isLearner) return isCaughtUp && reachable ? { kind: "promote", nodeId, raftId } : undefined;
    return managerStatus?.addr === addr ? undefined : { kind: "noteAddress", nodeId, addr };
  }
  if (member?.isSelf === true) return { kind: isAlone ? "stay" : "handOver", nodeId };
  if (member !== undefined)
    return managerStatus === undefined
      ? { kind: "removeMember", nodeId, raftId: member.raftId }
      : { kind: "forgetAddress", nodeId };
  if (role === NodeRole.MANAGER || managerStatus !== undefined) return { kind: "makeWorker", nodeId, lost: false };
  return undefined;
}
