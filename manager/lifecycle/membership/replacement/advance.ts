// Takes a running replacement to its end. The role manager adds the new node as a learner, and gives it a vote once
// the old one has been removed here. Pure.

import { type ManagerReplacement, ManagerReplacement_State as State } from "../../../../proto/gen/managers.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { isReadyToVote } from "../../../persistence/replication/membership-view.ts";
import { isTrusted } from "./candidates.ts";
import { type Situation, type Step, isDead, obstacleOf } from "./step.ts";

const CATCH_UP_MS = 5 * 60_000;

export function advanceReplacement(situation: Situation, replacement: ManagerReplacement): Step {
  const { members, now, stalls, status, view } = situation;
  const { newNodeId, newNodeName, oldNodeId, promotedByUser, startedAtMs } = replacement;
  const [old, added] = [oldNodeId, newNodeId].map((id) => members.find(({ nodeId }) => nodeId === id));
  const isOldRemoved = oldNodeId !== "" && old === undefined;
  const end = (state: State, reason: string): Step => {
    const isUndone = state !== State.COMPLETED && !promotedByUser;
    const eligibleIds = isUndone && state === State.CANCELLED ? [newNodeId] : [];
    return {
      status: {
        replacement: { ...replacement, state, reason },
        eligibleNodeIds: [...status.eligibleNodeIds, ...eligibleIds],
      },
      ...(isUndone && { demoteId: newNodeId }),
    };
  };
  // The old manager has left the Raft group, so it becomes a worker. It is recorded as eligible for a later promotion
  // only if its spec still says manager, because otherwise a user has demoted it on purpose.
  if (isOldRemoved && view.nodes.get(oldNodeId)?.spec.role === NodeRole.MANAGER)
    return { demoteId: oldNodeId, status: { eligibleNodeIds: [...status.eligibleNodeIds, oldNodeId] } };
  const node = view.nodes.get(newNodeId);
  if (node?.spec.role !== NodeRole.MANAGER) return end(State.FAILED, `${newNodeName} was demoted or removed`);
  if (added?.isLearner === false && old === undefined) return end(State.COMPLETED, "");
  const reason = isOldRemoved ? undefined : whyCancel(situation, replacement, node);
  if (reason !== undefined) return end(State.CANCELLED, reason);
  // Invariant: a voter is removed only while its replacement is ready to vote.
  if (old !== undefined && added !== undefined && isReadyToVote(added)) return { removeRaftId: old.raftId };
  if (now < stalls.deadline({ fromMs: startedAtMs, limitMs: CATCH_UP_MS })) return {};
  return end(State.FAILED, `${newNodeName} did not join within 5 minutes; check its daemon's log and its cluster port`);
}

function whyCancel(situation: Situation, replacement: ManagerReplacement, node: NormalizedNode): string | undefined {
  const { cluster, members, view } = situation;
  const { newNodeName, oldNodeId, oldNodeName, promotedByUser } = replacement;
  if (cluster.spec.managers === undefined) return "--managers was turned off";
  if (!promotedByUser && !isTrusted(situation, node)) return `${newNodeName} no longer meets the constraints`;
  if (members.some((member) => member.nodeId === oldNodeId && !isDead(view, member))) return `${oldNodeName} is back`;
  return obstacleOf(situation, oldNodeId);
}
