// The core's read-only interface to stable storage. The driver implements it.

import type { ConfState } from "./conf-state.ts";
import type { Entry } from "./entry.ts";
import type { Index, RaftId, Term } from "./ids.ts";

/** State that must be durable before any message that depends on it is sent. */
export interface HardState {
  readonly term: Term;
  readonly vote: RaftId;
  readonly commit: Index;
}

export const EMPTY_HARD_STATE: HardState = { term: 0, vote: 0, commit: 0 };

export function sameHardState(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.commit === b.commit;
}

/** A snapshot's index and term, and the configuration at exactly that index. */
export interface SnapshotRef {
  readonly index: Index;
  readonly term: Term;
  readonly conf: ConfState;
  /** The state itself or a handle to it. Opaque to the core. */
  readonly data: Uint8Array;
}

/**
 * Everything returned here must be durable. The methods are called synchronously and often, so they should read from
 * memory. Storage has the entries from firstIndex() to lastIndex(), and the term of firstIndex() - 1.
 */
export interface LogReader {
  initialState(): { readonly hard: HardState; readonly conf: ConfState };
  firstIndex(): Index;
  lastIndex(): Index;
  term(index: Index): Term | "compacted" | "unavailable";
  /**
   * Returns entries in [lo, hi), limited to maxBytes (see entryBytes) but at least one, or "compacted" if lo is below
   * firstIndex().
   */
  entries(lo: Index, hi: Index, maxBytes: number): readonly Entry[] | "compacted";
  /**
   * Returns the latest snapshot for a peer. Its configuration must be the one at its index, since a newer one is unsafe
   * with joint consensus (thesis 4.1). Return "unavailable" if a snapshot must be taken first, and the core retries
   * later.
   */
  snapshot(forPeer: RaftId): SnapshotRef | "unavailable";
}
