// This node's view of the Raft group's members, for display and error messages. Pure.

import type { Index, RaftId, Status } from "raft-ts";
import { plural } from "../../../proto/base/text.ts";
import type { ReleaseInfo } from "../../../proto/model/levels.ts";
import { type VoterHealth, canVote, spareVotes } from "../../../proto/model/node-health.ts";
import type { Member, Membership } from "./membership.ts";

/** A learner that is at most this many entries behind can vote without delaying the others. */
const CAUGHT_UP_ENTRIES = 256;

export interface MemberView extends Member {
  readonly isLearner: boolean;
  readonly isLeader: boolean;
  readonly isSelf: boolean;
  /** Whether it has been heard from recently. */
  readonly reachable: boolean;
  /** If so, it can neither vote nor store entries. */
  readonly isDiskFull: boolean;
  /** Accurate only on the leader. Elsewhere it is true for voters. */
  readonly isCaughtUp: boolean;
  /** The version that it last reported, or undefined if it has not reported to this process. */
  readonly program: ReleaseInfo | undefined;
}

export interface GroupState {
  readonly self: RaftId;
  readonly status: Status;
  readonly membership: Membership;
  readonly isReachable: (id: RaftId) => boolean;
  readonly isDiskFull: (id: RaftId) => boolean;
  readonly programOf: (id: RaftId) => ReleaseInfo | undefined;
}

export function viewMembers(state: GroupState): readonly MemberView[] {
  const { self, status, membership, isDiskFull, isReachable, programOf } = state;
  const learners = new Set(membership.conf.learners);
  return membership.members.map((member) => {
    const { raftId } = member;
    const isLearner = learners.has(raftId);
    const progress = status.progress.get(raftId);
    return {
      ...member,
      isLearner,
      isLeader: status.leader === raftId,
      isSelf: raftId === self,
      reachable: raftId === self || isReachable(raftId),
      isDiskFull: isDiskFull(raftId),
      isCaughtUp:
        raftId === self || (progress === undefined ? !isLearner : isCaughtUp(progress.match, status.lastIndex)),
      program: programOf(raftId),
    };
  });
}

export function healthOf({ isDiskFull, reachable }: MemberView): VoterHealth {
  return { isReachable: reachable, isDiskFull };
}

/** Whether the member could vote at once. */
export function isReadyToVote(view: MemberView): boolean {
  return view.isCaughtUp && canVote(healthOf(view));
}

function isCaughtUp(match: Index, last: Index): boolean {
  return last - match <= CAUGHT_UP_ENTRIES && match > 0;
}

/**
 * Whether this member knows that there is a leader. A learner never does: it starts no election, so it still names its
 * last leader after that one is gone.
 */
export function confirmsLeader(views: readonly MemberView[]): boolean {
  return views.some((view) => view.isSelf && !view.isLearner) && views.some((view) => view.isLeader && view.reachable);
}

/** Explains why there is no quorum and how to recover. */
export function noQuorumMessage(views: readonly MemberView[]): string {
  const voters = views.filter((view) => !view.isLearner);
  const up = voters.filter((view) => view.reachable);
  const down = voters.filter((view) => !view.reachable);
  const begin = `the cluster has no leader: ${up.length} of ${voters.length} managers ${plural(up.length, "is", "are")} reachable`;
  if (isBlockedByDisks(views)) return `${begin}${fullDisksNote(views)}`;
  if (down.length === 0) return `${begin}; an election is in progress, try again`;
  return (
    `${begin} (${listAddresses(up)}; not ${listAddresses(down)}); start or reconnect the others, ` +
    `or run \`tsswarm swarm init --force-new-cluster\` on ${views.find((view) => view.isSelf)?.addr ?? "this manager"} if they are permanently lost${fullDisksNote(views)}`
  );
}

/** Whether a majority is reachable only if voters with full disks are counted. */
export function isBlockedByDisks(views: readonly MemberView[]): boolean {
  const voters = views.filter((view) => !view.isLearner);
  return hasQuorum(voters) && spareVotes(voters.map(healthOf)) < 0;
}

/** Returns the end of a message, which names the voters with full disks. It is empty if there are none. */
export function fullDisksNote(
  views: readonly MemberView[],
  list: (members: readonly Member[]) => string = listAddresses,
): string {
  const full = views.filter((view) => !view.isLearner && view.isDiskFull);
  return full.length === 0 ? "" : `; the disk is full on ${list(full)}, so free space there`;
}

/** "10.0.0.1:2377, 10.0.0.2:2377" */
export function listAddresses(members: readonly Member[]): string {
  return members.map((member) => member.addr).join(", ");
}

/** Whether a majority of these voters is reachable, which suffices for reads. Changes need `spareVotes`. */
export function hasQuorum(voters: readonly MemberView[]): boolean {
  return voters.filter((view) => view.reachable).length > voters.length / 2;
}

/** Picks the next leader: the most up-to-date reachable voter that has disk space. */
export function successorOf(state: GroupState): RaftId | undefined {
  const able = viewMembers(state).filter((view) => !view.isSelf && !view.isLearner && canVote(healthOf(view)));
  const matchOf = (id: RaftId): Index => state.status.progress.get(id)?.match ?? 0;
  return [...able].sort((a, b) => matchOf(b.raftId) - matchOf(a.raftId) || a.raftId - b.raftId)[0]?.raftId;
}
