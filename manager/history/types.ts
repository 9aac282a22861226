// What a manager remembers of its cluster, as those see it who ask. Every manager answers from its own files, with or without a leader.
// Objects are as they were, but for what `KINDS` calls secret, which is never kept.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { StoreCommit } from "../store/events.ts";
import type { ReadTx } from "../store/tx.ts";

/** A time of which the single changes are not known here. */
export interface Gap {
  readonly fromMs: UnixMs;
  readonly toMs: UnixMs;
}

export interface Reach {
  /** The earliest moment that can be answered. */
  readonly fromMs: UnixMs;
  readonly gaps: readonly Gap[];
  readonly diskBytes: number;
}

export interface PastView extends ReadTx {
  /** The node that was elected last; empty: not known. */
  readonly leaderId: string;
}

export interface PastCommit extends StoreCommit {
  /** The state right after it; good until the next commit is asked for. */
  readonly view: ReadTx;
}

/** "brief" is much faster: tasks have only the fields of BriefTask, and those that had ended before may be left out. */
export type Detail = "whole" | "brief";

export interface CommitRange {
  readonly detail?: Detail;
  readonly from: "now" | { readonly sinceMs: UnixMs } | { readonly afterIndex: number };
  /** "now": ends with what is committed. A time that has not come is waited for. */
  readonly until: "now" | "never" | UnixMs;
  /** A client sets the pace. Such readers never take the last places. */
  readonly mayStall?: boolean;
}

export interface History {
  reach(): Reach;
  /** Infinity: the present. Throws FailedPrecondition, saying how far history reaches, for a moment before that or in a gap. */
  stateAt(atMs: UnixMs, signal: AbortSignal, detail?: Detail): Promise<PastView>;
  /**
   * In the log's order, each once, at the reader's pace: one that falls behind reads on from the files. What lies before the reach or in a
   * gap is left out. Throws ResourceExhausted when too many read.
   */
  commits(range: CommitRange, signal: AbortSignal): AsyncIterable<PastCommit>;
}
