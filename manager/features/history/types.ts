// The interface to a manager's history. Every manager answers from its own files, with or without a leader. Objects
// appear as they were, except for the fields that `KINDS` marks secret, which are never stored.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { StoreCommit } from "../../persistence/store/events.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** A period whose individual changes this manager does not have. */
export interface Gap {
  readonly fromMs: UnixMs;
  readonly toMs: UnixMs;
}

export interface HistoryCoverage {
  /** The earliest time that can be queried. */
  readonly fromMs: UnixMs;
  readonly gaps: readonly Gap[];
  readonly diskBytes: number;
}

export interface HistoricalView extends ReadTx {
  /** The most recently elected node, or empty if unknown. */
  readonly leaderId: string;
}

export interface HistoricalCommit extends StoreCommit {
  /** The state right after the commit. Valid until the next commit is requested. */
  readonly view: ReadTx;
}

/** "brief" is much faster: tasks have only the BriefTask fields, and tasks that had already ended may be omitted. */
export type Detail = "whole" | "brief";

export interface CommitRange {
  readonly detail?: Detail;
  readonly from: "now" | { readonly sinceMs: UnixMs } | { readonly afterIndex: number };
  /** "now" stops at the last committed entry. With a future time, the reader waits for it. */
  readonly until: "now" | "never" | UnixMs;
  /** Set if a client controls the pace. Such readers cannot take the reserved slots. */
  readonly mayStall?: boolean;
}

export interface History {
  reach(): HistoryCoverage;
  /**
   * Infinity means the present. Throws FailedPrecondition, naming the available range, for a time before the history
   * starts or in a gap.
   */
  stateAt(atMs: UnixMs, signal: AbortSignal, detail?: Detail): Promise<HistoricalView>;
  /**
   * Yields each commit once, in log order. A slow reader continues from the files. Commits before the history's start
   * or in a gap are skipped. Throws ResourceExhausted if there are too many readers.
   */
  commits(range: CommitRange, signal: AbortSignal): AsyncIterable<HistoricalCommit>;
}
