// Message handling for followers and candidates (Raft 5.2, 5.3, 7).

import type { SnapshotRef } from "../log-reader.ts";
import { NONE } from "../ids.ts";
import type { Message } from "../message.ts";
import type { StepError } from "../ready.ts";
import { countVote, hup } from "./election.ts";
import { restoreSnapshot } from "./membership.ts";
import { DROPPED } from "./propose.ts";
import { readAsFollower } from "./read-index.ts";
import { becomeFollower } from "./roles.ts";
import type { Raft } from "./state.ts";

export function stepFollower(raft: Raft, m: Message): StepError | null {
  switch (m.type) {
    case "prop":
      return forwardProposal(raft, m);
    case "app":
    case "heartbeat":
    case "snap":
      raft.electionElapsed = 0;
      raft.leader = m.from;
      return heedLeader(raft, m);
    case "transferLeader":
      if (raft.leader === NONE) raft.trace({ kind: "transferDropped", term: raft.term });
      else raft.messages.push({ ...m, to: raft.leader, term: raft.term });
      return null;
    case "forgetLeader":
      forgetLeader(raft);
      return null;
    case "timeoutNow":
      raft.trace({ kind: "timeoutNowReceived", from: m.from, term: raft.term });
      // The leader requested the transfer, so the pre-vote is skipped.
      hup(raft, "transfer");
      return null;
    case "readIndex":
    case "readIndexResp":
      return readAsFollower(raft, m);
    default:
      return null;
  }
}

export function stepCandidate(raft: Raft, m: Message): StepError | null {
  switch (m.type) {
    case "prop":
      raft.trace({ kind: "proposalDropped", reason: "no-leader", term: raft.term, peer: NONE });
      return DROPPED;
    case "app":
    case "heartbeat":
    case "snap":
      becomeFollower(raft, { term: m.term, leader: m.from });
      return heedLeader(raft, m);
    case "voteResp":
      if (raft.role === "candidate") countVote(raft, m);
      return null;
    case "preVoteResp":
      if (raft.role === "preCandidate") countVote(raft, m);
      return null;
    case "timeoutNow":
      raft.trace({ kind: "timeoutNowIgnored", from: m.from, term: raft.term, role: raft.role });
      return null;
    case "readIndex":
    case "readIndexResp":
      return readAsFollower(raft, m);
    default:
      return null;
  }
}

function forwardProposal(raft: Raft, m: Message): StepError | null {
  const { term } = raft;
  if (raft.leader === NONE) {
    raft.trace({ kind: "proposalDropped", reason: "no-leader", term, peer: NONE });
    return DROPPED;
  }
  if (raft.config.disableProposalForwarding) {
    raft.trace({ kind: "proposalDropped", reason: "not-forwarding", term, peer: raft.leader });
    return DROPPED;
  }
  // A forwarded proposal keeps its original sender.
  raft.messages.push({ ...m, to: raft.leader });
  return null;
}

function forgetLeader(raft: Raft): void {
  if (raft.config.refuseForgetLeader) {
    raft.trace({ kind: "forgetLeaderRefused", term: raft.term });
  } else if (raft.leader !== NONE) {
    raft.trace({ kind: "leaderForgotten", leader: raft.leader, term: raft.term });
    raft.leader = NONE;
  }
}

function heedLeader(raft: Raft, m: Message): StepError | null {
  if (m.type === "app") return handleAppend(raft, m);
  if (m.type === "heartbeat") return handleHeartbeat(raft, m);
  return m.snapshot === null ? null : handleSnapshot(raft, m, m.snapshot);
}

function handleAppend(raft: Raft, m: Message): StepError | null {
  const { log } = raft;
  if (m.index < log.committed) {
    // The message is stale. The log already matches the leader's up to the commit index.
    raft.send({ type: "appResp", to: m.from, index: log.committed });
    return null;
  }
  const previous = { term: m.logTerm, index: m.index };
  const outcome = log.maybeAppend({ previous, entries: m.entries, commit: m.commit });
  if (outcome.kind === "diverged") {
    raft.trace({ kind: "logDiverged", index: outcome.index, commit: log.committed, last: log.lastIndex() });
    return { kind: "diverged", detail: `entry ${outcome.index} of the leader conflicts with a committed entry` };
  }
  if (outcome.kind === "appended") {
    raft.send({ type: "appResp", to: m.from, index: outcome.lastNew });
    return null;
  }
  const existingTerm = log.termOrZero(m.index);
  raft.trace({ kind: "appendRejected", from: m.from, previous, existingTerm });
  // Hint at the last index where the logs may match, so that the leader skips entire terms of the conflicting tail.
  const hint = log.findConflictByTerm({ term: m.logTerm, index: Math.min(m.index, log.lastIndex()) });
  raft.send({
    type: "appResp",
    to: m.from,
    index: m.index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  });
  return null;
}

function handleHeartbeat(raft: Raft, m: Message): StepError | null {
  const { log } = raft;
  if (m.commit > log.lastIndex()) {
    // A leader only sends a commit index that this node has acknowledged, so durable entries were lost.
    raft.trace({ kind: "logDiverged", index: m.commit, commit: log.committed, last: log.lastIndex() });
    return { kind: "diverged", detail: `the leader expects entry ${m.commit}, but the log ends at ${log.lastIndex()}` };
  }
  log.commitTo(m.commit);
  raft.send({ type: "heartbeatResp", to: m.from, context: m.context });
  return null;
}

function handleSnapshot(raft: Raft, m: Message, snapshot: SnapshotRef): StepError | null {
  const id = { term: snapshot.term, index: snapshot.index };
  const restored = restoreSnapshot(raft, snapshot);
  const commit = raft.log.committed;
  raft.trace({ kind: restored ? "snapshotAccepted" : "snapshotIgnored", snapshot: id, commit });
  raft.send({ type: "appResp", to: m.from, index: restored ? raft.log.lastIndex() : commit });
  return null;
}
