// Builds the messages for the append and apply threads in asynchronous mode, with the responses that they must deliver.
// In synchronous mode, advance() steps the same responses.

import type { Entry } from "../entry.ts";
import { APPEND_THREAD, APPLY_THREAD } from "../ids.ts";
import type { HardState, SnapshotRef } from "../log-reader.ts";
import { type Message, message } from "../message.ts";
import type { Raft } from "./state.ts";

interface Writes {
  readonly hardState: HardState | null;
  readonly entries: readonly Entry[];
  readonly snapshot: SnapshotRef | null;
}

/** Returns the next message for the append thread, or null if there is nothing to store and no response is waiting. */
export function storageAppend(raft: Raft, writes: Writes): Message | null {
  const { hardState, entries, snapshot } = writes;
  const isIdle = entries.length === 0 && hardState === null && snapshot === null;
  if (isIdle && raft.messagesAfterAppend.length === 0) return null;
  const own = storageAppendResp(raft, snapshot);
  return message({
    type: "storageAppend",
    to: APPEND_THREAD,
    from: raft.id,
    ...(hardState ?? {}),
    entries,
    snapshot,
    // The node's own acknowledgement comes last, so that the entries' terms are read from memory until then.
    responses: own === null ? raft.messagesAfterAppend : [...raft.messagesAfterAppend, own],
  });
}

/**
 * Builds the response that marks writes as stable, or returns null if nothing is unstable.
 *
 * It carries this node's term and the last entry of the entire log, not of this write. While writes are in progress,
 * two leader changes can replace entries with ones of the same index and term as in an earlier write. The term lets the
 * core drop responses from before a leader change, and repeating the last entry with every write makes up for the
 * dropped ones.
 */
export function storageAppendResp(raft: Raft, snapshot: SnapshotRef | null): Message | null {
  const hasEntries = raft.log.hasUnstable;
  if (!hasEntries && snapshot === null) return null;
  const last = hasEntries ? raft.log.lastId() : { term: 0, index: 0 };
  return message({
    type: "storageAppendResp",
    to: raft.id,
    from: APPEND_THREAD,
    term: raft.term,
    logTerm: last.term,
    index: last.index,
    snapshot,
  });
}

export function storageApply(raft: Raft, committed: readonly Entry[]): Message {
  return message({
    type: "storageApply",
    to: APPLY_THREAD,
    from: raft.id,
    entries: committed,
    responses: [storageApplyResp(raft, committed)],
  });
}

/**
 * Builds the response that marks entries as applied. It has no term, because committed entries are final in every term.
 */
export function storageApplyResp(raft: Raft, committed: readonly Entry[]): Message {
  return message({ type: "storageApplyResp", to: raft.id, from: APPLY_THREAD, entries: committed });
}
