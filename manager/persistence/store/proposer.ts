// The store's interface to replication. A single manager's log and a Raft group implement the same calls.

import type { StoreChanges } from "../../../proto/gen/control.ts";

/** The outcome of a proposal. Only "dropped" is safe to retry. */
export type ProposalResult =
  /** Durable at this index. The store applies the changes in index order, before anything else. */
  | { readonly kind: "committed"; readonly index: number }
  /** It can never become durable. */
  | { readonly kind: "dropped"; readonly reason: string }
  /** It may or may not become durable. Only the log can tell. */
  | { readonly kind: "ambiguous"; readonly reason: string };

/** `bytes` is the log's encoding of the changes. */
export type OnCommit = (index: number, bytes?: Uint8Array) => void;

export interface Proposer {
  /**
   * Makes one change set of at most 1.5 MiB durable. Several proposals can be in flight. They commit in call order, and
   * `onCommit` runs synchronously in that order before the promise resolves. A dropped or ambiguous proposal also fails
   * all later ones that were proposed before its promise resolved, because they were built on it.
   */
  propose(changes: StoreChanges, onCommit: OnCommit): Promise<ProposalResult>;
}

/** Receives a log's contents when it is opened: the latest snapshot, then each later committed change set in order. */
export interface ReplayTarget {
  restore(snapshot: Uint8Array, index: number): void;
  apply(changes: StoreChanges, index: number, bytes?: Uint8Array): void;
  /** Reports the applied index, also for entries that are not change sets. */
  reached?(index: number): void;
}

export interface LoggedEntry {
  readonly changes: StoreChanges;
  readonly index: number;
  readonly bytes: Uint8Array | undefined;
}

/** Notified as soon as the store has applied an entry, before subscribers. It must be fast and must not throw. */
export interface EntryListener {
  committed(entry: LoggedEntry): void;
  reached(index: number): void;
  /** Called when the store has loaded a snapshot instead of the entries that led to it. */
  restored(): void;
}
