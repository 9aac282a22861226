// Log replication on the leader: sends appends within each peer's window (Raft 5.3) and advances the commit index (Raft
// 5.4.2).

import { invariant } from "../assert.ts";
import { confStateHas } from "../conf-state.ts";
import { type Entry, payloadBytes } from "../entry.ts";
import type { RaftId } from "../ids.ts";
import type { Progress } from "../tracker/progress.ts";
import { viewProgress } from "./view.ts";
import { encodeRound } from "./reads.ts";
import type { Raft } from "./state.ts";

/** Sends the peer its next entries unless it is paused. Sends an empty append if there are none. */
export function sendAppend(raft: Raft, to: RaftId): void {
  maybeSendAppend(raft, { to, evenIfEmpty: true });
}

/** Sends an append, or a snapshot if the entries were compacted. Returns whether anything was sent. */
export function maybeSendAppend(raft: Raft, wish: { readonly to: RaftId; readonly evenIfEmpty: boolean }): boolean {
  const { to } = wish;
  const progress = progressOf(raft, to);
  if (progress.isPaused()) return false;
  const previous = progress.next - 1;
  const previousTerm = raft.log.term(previous);
  if (typeof previousTerm !== "number") return maybeSendSnapshot(raft, to, progress);
  let entries: readonly Entry[] | "compacted" = [];
  // A peer with a full window still gets empty appends. If the entire window was lost, its response reopens it.
  if (progress.state !== "replicate" || !progress.inflights.full()) {
    entries = raft.log.entriesFrom(progress.next, raft.config.maxMessageBytes);
  }
  if (entries === "compacted") return maybeSendSnapshot(raft, to, progress);
  if (entries.length === 0 && !wish.evenIfEmpty) return false;
  const commit = raft.log.committed;
  raft.send({ type: "app", to, index: previous, logTerm: previousTerm, entries, commit });
  progress.onEntriesSent(entries.length, payloadBytes(entries));
  progress.onCommitSent(commit);
  return true;
}

function maybeSendSnapshot(raft: Raft, to: RaftId, progress: Progress): boolean {
  if (!progress.recentActive) return notSent(raft, to, "inactive");
  const snapshot = raft.log.snapshot(to);
  if (snapshot === "unavailable") return notSent(raft, to, "unavailable");
  // The snapshot's configuration must include the receiver, and substituting a newer one is unsafe with joint
  // consensus. Storage takes a new snapshot, and the next heartbeat response triggers a retry.
  if (!confStateHas(snapshot.conf, to)) return notSent(raft, to, "lacks-peer");
  raft.trace({
    kind: "snapshotSent",
    peer: to,
    firstIndex: raft.log.firstIndex(),
    commit: raft.log.committed,
    snapshot: { term: snapshot.term, index: snapshot.index },
    progress: viewProgress(progress),
  });
  progress.becomeSnapshot(snapshot.index);
  raft.trace({ kind: "replicationPaused", peer: to, progress: viewProgress(progress) });
  raft.send({ type: "snap", to, snapshot });
  return true;
}

function notSent(raft: Raft, peer: RaftId, reason: "inactive" | "unavailable" | "lacks-peer"): false {
  raft.trace({ kind: "snapshotNotSent", peer, reason });
  return false;
}

export function broadcastAppend(raft: Raft): void {
  for (const id of raft.tracker.sortedIds()) {
    if (id !== raft.id) sendAppend(raft, id);
  }
}

/** Sends heartbeats, which carry the latest read round. */
export function broadcastHeartbeat(raft: Raft): void {
  const context = encodeRound(raft.reads.pendingRound);
  for (const to of raft.tracker.sortedIds()) {
    if (to === raft.id) continue;
    const progress = progressOf(raft, to);
    // Never send a commit index beyond the peer's match index, because its later entries may still be replaced.
    const commit = Math.min(progress.match, raft.log.committed);
    raft.send({ type: "heartbeat", to, commit, context });
    progress.onCommitSent(commit);
  }
}

/** Commits the highest index that a quorum has stored, if that entry is from the current term (Raft 5.4.2). */
export function maybeCommit(raft: Raft): boolean {
  return raft.log.maybeCommit({ term: raft.term, index: raft.tracker.committed() });
}

function progressOf(raft: Raft, id: RaftId): Progress {
  const progress = raft.tracker.progress.get(id);
  invariant(progress !== undefined, `no progress is tracked for ${id}`);
  return progress;
}
