// Node ids, terms, indexes and reserved ids. A raft id is chosen at random and never reused, so a removed member's
// messages cannot be mistaken for a current member's.

/** An integer in [1, RAFT_ID_MAX]. */
export type RaftId = number;
/** 0 before the first election. */
export type Term = number;
/** A position in the log. The first entry has index 1. */
export type Index = number;

/** Means that no leader is known or no vote was cast. */
export const NONE: RaftId = 0;
export const RAFT_ID_MAX: RaftId = Number.MAX_SAFE_INTEGER - 2;
/** The destination of storage appends in asynchronous mode. */
export const APPEND_THREAD: RaftId = Number.MAX_SAFE_INTEGER;
/** The destination of committed entries in asynchronous mode. */
export const APPLY_THREAD: RaftId = Number.MAX_SAFE_INTEGER - 1;

export function isRaftId(id: number): boolean {
  return Number.isSafeInteger(id) && id >= 1 && id <= RAFT_ID_MAX;
}

export function isStorageThread(id: RaftId): boolean {
  return id === APPEND_THREAD || id === APPLY_THREAD;
}
