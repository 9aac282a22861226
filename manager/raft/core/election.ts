// Leader election: campaigning, voting and counting votes (Raft 5.2, 5.4.1; thesis 9.6).

import type { EntryId } from "../entry.ts";
import { NONE } from "../ids.ts";
import type { Message } from "../message.ts";
import type { VoteRequestType } from "../trace.ts";
import { broadcastAppend } from "./replicate.ts";
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from "./roles.ts";
import { type Raft, isConfChange } from "./state.ts";

const SCAN_BYTES = 1024 * 1024;
const TRANSFER = new TextEncoder().encode("transfer");

/** A leadership transfer skips the pre-vote, because the leader itself requested it. */
export type Campaign = "preElection" | "election" | "transfer";

/** Starts an election, unless this node is the leader, is not a voter, or has an unapplied configuration change. */
export function hup(raft: Raft, campaign: Campaign): void {
  const { term } = raft;
  if (raft.role === "leader") {
    raft.trace({ kind: "electionRefused", term, reason: "already-leader" });
  } else if (!raft.isPromotable) {
    raft.trace({ kind: "electionRefused", term, reason: "unpromotable" });
  } else if (hasUnappliedConfChange(raft)) {
    raft.trace({ kind: "electionRefused", term, reason: "unapplied-conf-change" });
  } else {
    raft.trace({ kind: "electionStarted", term });
    startCampaign(raft, campaign);
  }
}

/** An unapplied committed change may alter the voters, so a majority of the old ones might not be a quorum. */
function hasUnappliedConfChange(raft: Raft): boolean {
  const { log } = raft;
  let next = log.applied + 1;
  while (next <= log.committed) {
    const entries = log.slice(next, log.committed + 1, SCAN_BYTES);
    // The snapshot that replaced these entries already includes their effect.
    if (entries === "compacted" || entries.length === 0) return false;
    if (entries.some(isConfChange)) return true;
    next += entries.length;
  }
  return false;
}

function startCampaign(raft: Raft, campaign: Campaign): void {
  const type: VoteRequestType = campaign === "preElection" ? "preVote" : "vote";
  if (type === "preVote") becomePreCandidate(raft);
  else becomeCandidate(raft);
  // A pre-vote asks about the next term without entering it.
  const term = type === "preVote" ? raft.term + 1 : raft.term;
  const last = raft.log.lastId();
  for (const to of [...raft.tracker.config.voters.ids()].sort((a, b) => a - b)) {
    if (to === raft.id) {
      // The node's own vote counts only once it is durable, like any other.
      raft.send({ type: responseTo(type), to, term });
      continue;
    }
    raft.trace({ kind: "voteRequested", type, to, last, term: raft.term });
    const context = campaign === "transfer" ? { context: TRANSFER } : {};
    raft.send({ type, to, term, index: last.index, logTerm: last.term, ...context });
  }
}

function responseTo(type: VoteRequestType): "voteResp" | "preVoteResp" {
  return type === "vote" ? "voteResp" : "preVoteResp";
}

function requestOf(m: Message): VoteRequestType {
  return m.type === "vote" || m.type === "voteResp" ? "vote" : "preVote";
}

function decision(
  raft: Raft,
  m: Message,
): {
  readonly type: VoteRequestType;
  readonly candidate: number;
  readonly candidateLast: EntryId;
  readonly last: EntryId;
  readonly vote: number;
  readonly term: number;
} {
  return {
    type: requestOf(m),
    candidate: m.from,
    candidateLast: { term: m.logTerm, index: m.index },
    last: raft.log.lastId(),
    vote: raft.vote,
    term: raft.term,
  };
}

/**
 * Whether to ignore a vote request for a higher term because this node has a live leader, which a rejoining node must
 * not disrupt (thesis 4.2.3, 6.4). Leadership transfers are exempt.
 */
export function ignoresVote(raft: Raft, m: Message): boolean {
  const hearsLeader =
    raft.config.checkQuorum && raft.leader !== NONE && raft.electionElapsed < raft.config.electionTicks;
  if (!hearsLeader || isTransfer(m)) return false;
  const remainingTicks = raft.config.electionTicks - raft.electionElapsed;
  raft.trace({ kind: "voteIgnored", ...decision(raft, m), remainingTicks });
  return true;
}

function isTransfer(m: Message): boolean {
  return m.context.length === TRANSFER.length && m.context.every((byte, i) => byte === TRANSFER[i]);
}

/** Responds to a vote request for the current term, or to a pre-vote request for the current or a higher term. */
export function answerVote(raft: Raft, m: Message): void {
  const type = requestOf(m);
  const canVote =
    raft.vote === m.from || (raft.vote === NONE && raft.leader === NONE) || (type === "preVote" && m.term > raft.term);
  // Learners vote too, because the candidate may know that this node has been promoted.
  const granted = canVote && raft.log.isUpToDate({ term: m.logTerm, index: m.index });
  raft.trace({ kind: "voteDecided", outcome: granted ? "granted" : "rejected", ...decision(raft, m) });
  if (!granted) {
    raft.send({ type: responseTo(type), to: m.from, term: raft.term, reject: true });
    return;
  }
  // A pre-vote response carries the requested term, which this node does not enter.
  raft.send({ type: responseTo(type), to: m.from, term: m.term });
  if (type === "vote") {
    raft.electionElapsed = 0;
    raft.vote = m.from;
  }
}

/** Rejects a pre-vote for a past term. Without a response, a node in an older term would retry forever. */
export function refuseOldPreVote(raft: Raft, m: Message): void {
  raft.trace({ kind: "voteDecided", outcome: "rejected", ...decision(raft, m) });
  raft.send({ type: "preVoteResp", to: m.from, term: raft.term, reject: true });
}

/** Counts a response to this node's campaign. */
export function countVote(raft: Raft, m: Message): void {
  const type = requestOf(m);
  const { term } = raft;
  raft.trace({ kind: "voteReceived", type, from: m.from, granted: !m.reject, term });
  raft.tracker.recordVote(m.from, !m.reject);
  const { granted, rejected, result } = raft.tracker.tallyVotes();
  raft.trace({ kind: "votesCounted", type, granted, rejected, term });
  if (result === "lost") {
    // A pre-vote rejection may come from a later term, but this node stays in its own.
    becomeFollower(raft, { term, leader: NONE });
  } else if (result === "won" && type === "preVote") {
    startCampaign(raft, "election");
  } else if (result === "won" && (!raft.config.ownVoteFirst || raft.tracker.votes.get(raft.id) === true)) {
    // The node's own vote proves that its term is durable. Without it, the leader could crash, win the same term again
    // with the same votes, and replace entries that it had already sent.
    becomeLeader(raft);
    broadcastAppend(raft);
  }
}
