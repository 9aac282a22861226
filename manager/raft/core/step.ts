// The entry point for every message: checks the term (Raft 5.1), handles role-independent messages, then dispatches by
// role.

import { entriesBytes, payloadBytes } from "../entry.ts";
import { NONE } from "../ids.ts";
import type { Message } from "../message.ts";
import type { StepError } from "../ready.ts";
import { answerVote, hup, ignoresVote, refuseOldPreVote } from "./election.ts";
import { stepCandidate, stepFollower } from "./follower.ts";
import { stepLeader } from "./leader.ts";
import { appliedTo, snapshotStored } from "./membership.ts";
import { becomeFollower } from "./roles.ts";
import type { Raft } from "./state.ts";

/** Processes one message. Returns an error if it was rejected, or null if it was handled or safely ignored. */
export function step(raft: Raft, m: Message): StepError | null {
  if (m.term > raft.term) {
    if (!enterHigherTerm(raft, m)) return null;
  } else if (m.term > 0 && m.term < raft.term) {
    answerLowerTerm(raft, m);
    return null;
  }
  switch (m.type) {
    case "hup":
      hup(raft, raft.config.preVote ? "preElection" : "election");
      return null;
    case "vote":
    case "preVote":
      answerVote(raft, m);
      return null;
    case "storageAppendResp":
      if (m.index !== 0) raft.log.stableTo({ term: m.logTerm, index: m.index });
      if (m.snapshot !== null) snapshotStored(raft, m.snapshot);
      return null;
    case "storageApplyResp":
      handleApplied(raft, m);
      return null;
    default:
      break;
  }
  if (raft.role === "leader") return stepLeader(raft, m);
  return raft.role === "follower" ? stepFollower(raft, m) : stepCandidate(raft, m);
}

/** Adopts a higher term, except from pre-votes. Returns false if the message must be ignored. */
function enterHigherTerm(raft: Raft, m: Message): boolean {
  if ((m.type === "vote" || m.type === "preVote") && ignoresVote(raft, m)) return false;
  // A pre-vote and its grant refer to a term that no node has entered yet.
  if (m.type === "preVote" || (m.type === "preVoteResp" && !m.reject)) return true;
  raft.trace({ kind: "higherTermSeen", type: m.type, from: m.from, messageTerm: m.term, term: raft.term });
  const fromLeader = m.type === "app" || m.type === "heartbeat" || m.type === "snap";
  becomeFollower(raft, { term: m.term, leader: fromLeader ? m.from : NONE });
  return true;
}

function answerLowerTerm(raft: Raft, m: Message): void {
  const { term } = raft;
  if ((raft.config.checkQuorum || raft.config.preVote) && (m.type === "heartbeat" || m.type === "app")) {
    // This node cannot win votes while the others follow the lower-term leader. Responding with the higher term makes
    // that leader step down, which lets this node rejoin.
    raft.send({ type: "appResp", to: m.from });
  } else if (m.type === "preVote") {
    refuseOldPreVote(raft, m);
  } else if (m.type === "storageAppendResp") {
    // The entries may have been overwritten in a later term, but a stored snapshot remains valid.
    if (m.index !== 0) raft.trace({ kind: "staleAppendIgnored", messageTerm: m.term, term });
    if (m.snapshot !== null) snapshotStored(raft, m.snapshot);
  } else {
    raft.trace({ kind: "lowerTermIgnored", type: m.type, from: m.from, messageTerm: m.term, term });
  }
}

function handleApplied(raft: Raft, m: Message): void {
  const last = m.entries.at(-1);
  if (last === undefined) return;
  appliedTo(raft, { index: last.index, bytes: entriesBytes(m.entries) });
  raft.releaseUncommitted(payloadBytes(m.entries));
}
