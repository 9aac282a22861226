// One reader's position in the history. The position is only a log index, so segments can be written, fetched, found
// corrupt or removed during a read. The cursor yields to the event loop every few milliseconds.

import { inBatches } from "../../../proto/base/arrays.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { SegmentEntry } from "../../../proto/gen/history-segments.ts";
import type { KindAndObject, StoreCommit } from "../../persistence/store/events.ts";
import type { Store } from "../../persistence/store/store.ts";
import { redactedState } from "./redact.ts";
import { HistoricalState } from "./historical-state.ts";
import type { Segment } from "./segment.ts";
import type { Segments } from "./segments.ts";
import type { Detail, HistoricalView } from "./types.ts";

const SLICE_MS = 4;
const FILL_OBJECTS = 500;

export interface CursorOptions {
  readonly clock: Clock;
  readonly store: Store;
  readonly segments: Segments;
}

export class Cursor {
  readonly #options: CursorOptions;
  readonly #signal: AbortSignal;
  readonly #detail: Detail;
  #state: HistoricalState;
  #workedMs = 0;

  constructor(options: CursorOptions, signal: AbortSignal, detail: Detail = "whole") {
    this.#detail = detail;
    this.#options = options;
    this.#signal = signal;
    this.#state = new HistoricalState(options.store.view(), 0, detail);
  }

  get index(): number {
    return this.#state.index;
  }

  view(): HistoricalView {
    return this.#state.view();
  }

  /** Moves to the store's state at the time of the call. */
  toPresent(): Promise<void> {
    const view = this.#options.store.view();
    this.#state = new HistoricalState(view, view.version, this.#detail);
    return this.#fill(redactedState(view));
  }

  /** Moves to the start of the chosen segment, choosing again if it is corrupt. Returns false if none was chosen. */
  async toSegment(choose: () => Segment | undefined): Promise<boolean> {
    for (let segment = choose(); segment !== undefined; segment = choose()) {
      const { baseIndex, baseLeaderId } = segment.span;
      this.#state = new HistoricalState(this.#options.store.view(), baseIndex, this.#detail);
      this.#state.leaderId = baseLeaderId === "" ? this.#options.segments.leaderAt(baseIndex) : baseLeaderId;
      for await (const objects of segment.state(this.#detail)) await this.#fill(objects);
      if (segment.condition !== "lost") return true;
    }
    return false;
  }

  /** Yields entries up to `lastIndex` or the next gap. The caller must apply each one before requesting the next. */
  async *entries(lastIndex: number): AsyncGenerator<SegmentEntry, void> {
    while (this.index < lastIndex) {
      const segment = this.#options.segments.within({ after: this.index, upTo: this.index + 1 });
      if (segment === undefined) return;
      for await (const { entries, upTo } of segment.entries(this.index)) {
        for (const entry of entries) if (entry.index <= lastIndex) yield entry;
        this.#state.index = Math.min(upTo, lastIndex);
        if (upTo >= lastIndex) return;
      }
    }
  }

  apply(entry: SegmentEntry): Promise<StoreCommit> {
    return this.#work(() => this.#state.apply(entry));
  }

  async #fill(objects: readonly KindAndObject[]): Promise<void> {
    for (const batch of inBatches(objects, FILL_OBJECTS)) await this.#work(() => this.#state.fill(batch));
  }

  async #work<T>(action: () => T): Promise<T> {
    const { clock } = this.#options;
    this.#signal.throwIfAborted();
    if (this.#workedMs >= SLICE_MS) {
      this.#workedMs = 0;
      await clock.sleep(0, this.#signal);
    }
    const startedMs = clock.monotonicMs();
    const result = action();
    this.#workedMs += clock.monotonicMs() - startedMs;
    return result;
  }
}
