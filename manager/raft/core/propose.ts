// Appends proposals to the leader's log and validates configuration changes (thesis 4.1, 4.3).

import type { ConfChange } from "../conf-change.ts";
import { decodeConfChange } from "../conf-change-codec.ts";
import { checkConfChange } from "./membership-rules.ts";
import { ENTRY_NORMAL, type Entry, type EntryType } from "../entry.ts";
import { type Index, NONE } from "../ids.ts";
import type { StepError } from "../ready.ts";
import { broadcastAppend } from "./replicate.ts";
import type { Raft } from "./state.ts";

/** An entry without a term or index yet. */
export interface Proposal {
  readonly type: EntryType;
  readonly data: Uint8Array;
}

export const DROPPED: StepError = { kind: "proposal-dropped" };

/** Atomically appends a batch of proposals to the leader's log and replicates it. */
export function proposeAsLeader(raft: Raft, proposals: readonly Proposal[]): StepError | null {
  if (!raft.tracker.progress.has(raft.id)) return drop(raft, "not-member");
  if (raft.transferTo !== NONE) return drop(raft, "transferring");
  const first = raft.log.lastIndex() + 1;
  const previousPending = raft.pendingConfIndex;
  const checked: Proposal[] = [];
  for (const [i, proposal] of proposals.entries()) {
    const result = checkProposal(raft, { proposal, index: first + i });
    if (result === null) {
      raft.pendingConfIndex = previousPending;
      return { kind: "malformed", detail: "a proposal's membership change cannot be read" };
    }
    checked.push(result);
  }
  if (!appendEntries(raft, checked)) {
    raft.pendingConfIndex = previousPending;
    return drop(raft, "uncommitted-limit");
  }
  broadcastAppend(raft);
  return null;
}

/** Returns the proposal, an empty entry in place of a rejected configuration change, or null for a malformed change. */
function checkProposal(raft: Raft, at: { readonly proposal: Proposal; readonly index: Index }): Proposal | null {
  const { proposal, index } = at;
  if (proposal.type === ENTRY_NORMAL) return proposal;
  const change = decodeConfChange(proposal.type, proposal.data);
  if (change === null) return null;
  const reason = raft.config.disableConfChangeValidation ? null : refusal(raft, change);
  if (reason === null) {
    raft.pendingConfIndex = index;
    return proposal;
  }
  raft.trace({ kind: "confChangeIgnored", change, conf: raft.tracker.confState(), reason });
  return { type: ENTRY_NORMAL, data: new Uint8Array(0) };
}

/** Returns why the change must not be appended now, or null if it may be. */
function refusal(raft: Raft, change: ConfChange): string | null {
  if (raft.pendingConfIndex > raft.log.applied) {
    return `possible unapplied conf change at index ${raft.pendingConfIndex} (applied to ${raft.log.applied})`;
  }
  const isJoint = raft.tracker.config.voters.isJoint;
  const isEmpty = change.changes.length === 0;
  if (isJoint && !isEmpty) return "must transition out of joint config first";
  if (!isJoint && isEmpty) return "not in joint state; refusing empty conf change";
  return checkConfChange(raft, change);
}

/**
 * Appends to the leader's log in the current term. The leader acknowledges the entries to itself with a message that is
 * delivered once they are durable. Returns false if the limit on uncommitted bytes would be exceeded.
 */
export function appendEntries(raft: Raft, proposals: readonly Proposal[]): boolean {
  const last = raft.log.lastIndex();
  const entries: Entry[] = proposals.map((proposal, i) => ({
    term: raft.term,
    index: last + 1 + i,
    type: proposal.type,
    data: proposal.data,
  }));
  let bytes = 0;
  for (const entry of entries) bytes += entry.data.length;
  if (!raft.takeUncommitted(bytes)) return false;
  raft.send({ type: "appResp", to: raft.id, index: raft.log.append(entries) });
  return true;
}

function drop(raft: Raft, reason: "not-member" | "transferring" | "uncommitted-limit"): StepError {
  raft.trace({ kind: "proposalDropped", reason, term: raft.term, peer: raft.transferTo });
  return DROPPED;
}
