// Records the store's commits in segments and decides when to start a new one. It runs on every commit, so it only
// updates memory. writer.ts writes to disk.

import { type IndexRange, SegmentSpan } from "../../../proto/gen/history-segments.ts";
import type { KindAndObject } from "../../persistence/store/events.ts";
import { KIND_NAMES } from "../../persistence/store/kinds.ts";
import type { EntryListener, LoggedEntry } from "../../persistence/store/proposer.ts";
import type { Store } from "../../persistence/store/store.ts";
import { redactedEntry, redactedState } from "./redact.ts";
import { Segment, type SegmentOptions } from "./segment.ts";
import type { Segments } from "./segments.ts";

const SEGMENT_MS = 3_600_000;
/**
 * A segment also ends when its entries outweigh both this and the state, which bounds the cost of reading and
 * rewriting.
 */
const WEIGHT_MIN = 16_000;

export interface RecorderOptions extends SegmentOptions {
  readonly store: Store;
  readonly segments: Segments;
  /** Returns the changes in a committed range of the log, or undefined if some were compacted. */
  readonly logged: (range: IndexRange) => readonly LoggedEntry[] | undefined;
  /** Called with the number of newly buffered bytes. */
  readonly onRecord: (sizeBytes: number) => void;
}

export class Recorder implements EntryListener {
  readonly #options: RecorderOptions;
  /** Invariant: it extends at least to the store's version, and further during log replay. */
  #current: Segment | undefined;

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#current = options.segments.all.toSorted((a, b) => a.span.lastIndex - b.span.lastIndex).at(-1);
  }

  get current(): Segment | undefined {
    return this.#current;
  }

  committed(logged: LoggedEntry): void {
    const { atMs } = logged.changes;
    const current = this.#current ?? this.#begin([], { index: 0, atMs, isRestored: false });
    if (logged.index <= current.span.lastIndex) {
      this.#options.onRecord(0);
      return;
    }
    this.#add(current, logged);
    const { fromMs, weight } = current.span;
    const view = this.#options.store.view();
    const isFull = weight > WEIGHT_MIN && weight > KIND_NAMES.reduce((sum, kind) => sum + view[`${kind}s`].count(), 0);
    if (isFull || Math.abs(atMs - fromMs) >= SEGMENT_MS)
      this.#begin(redactedState(view), { index: logged.index, atMs, isRestored: false });
  }

  /**
   * Extends the segment over entries without changes. A new member's snapshot is taken at such an entry, and would
   * otherwise appear to follow a gap.
   */
  reached(index: number): void {
    if (this.#current === undefined || index <= this.#current.span.lastIndex) return;
    this.#current.extend(index);
    this.#options.onRecord(0);
  }

  restored(): void {
    const { logged, onLoss, store } = this.#options;
    const current = this.#current;
    const range = { after: current?.span.lastIndex ?? 0, upTo: store.version };
    if (range.after >= range.upTo) return;
    const missed = current === undefined ? undefined : logged(range);
    if (current === undefined || missed === undefined) {
      this.#restart();
      onLoss();
      return;
    }
    for (const entry of missed) this.#add(current, entry);
    this.reached(range.upTo);
  }

  /** Starts a new segment after a loss if the current one can no longer take entries. */
  recover(): void {
    if (this.#current !== undefined && this.#current.condition !== "whole") this.#restart();
  }

  /** Continues in a new segment, which gets a new key. The log must have been replayed. */
  cut(): void {
    const { store } = this.#options;
    const span = this.#current?.span;
    if (span !== undefined)
      this.#begin(redactedState(store.view()), { index: span.lastIndex, atMs: span.toMs, isRestored: false });
  }

  #add(segment: Segment, logged: LoggedEntry): void {
    const entry = redactedEntry(logged);
    segment.add(entry, logged.changes);
    this.#options.onRecord(entry.changes.length);
  }

  #restart(): void {
    const { store } = this.#options;
    this.#begin(redactedState(store.view()), { index: store.version, atMs: store.changedAtMs, isRestored: true });
  }

  #begin(
    state: readonly KindAndObject[],
    at: { readonly index: number; readonly atMs: number; readonly isRestored: boolean },
  ): Segment {
    const { atMs, index, isRestored } = at;
    const baseLeaderId = this.#options.segments.leaderAt(index);
    const span = SegmentSpan.create({
      baseIndex: index,
      lastIndex: index,
      fromMs: atMs,
      toMs: atMs,
      isRestored,
      baseLeaderId,
    });
    this.#current = new Segment(this.#options, { state, span });
    this.#options.segments.add(this.#current);
    this.#options.onRecord(0);
    return this.#current;
  }
}
