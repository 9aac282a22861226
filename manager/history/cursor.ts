// One reader's way through the segments. It knows its place by the log's index alone, so segments may be written, fetched, found
// damaged and removed under it. It gives the event loop a turn every few milliseconds.

import type { Clock } from "../../proto/base/clock.ts";
import type { SegmentEntry } from "../../proto/gen/history-segments.ts";
import type { KindAndObject, StoreCommit } from "../store/events.ts";
import type { Store } from "../store/store.ts";
import { keptState } from "./kept.ts";
import { PastState } from "./past-state.ts";
import type { Segment } from "./segment.ts";
import type { Segments } from "./segments.ts";
import type { Detail, PastView } from "./types.ts";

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
  #state: PastState;
  #workedMs = 0;

  constructor(options: CursorOptions, signal: AbortSignal, detail: Detail = "whole") {
    this.#detail = detail;
    this.#options = options;
    this.#signal = signal;
    this.#state = new PastState(options.store.view(), 0, detail);
  }

  get index(): number {
    return this.#state.index;
  }

  view(): PastView {
    return this.#state.view();
  }

  /** Goes to the store's state as it is at the call. */
  toPresent(): Promise<void> {
    const view = this.#options.store.view();
    this.#state = new PastState(view, view.version, this.#detail);
    return this.#fill(keptState(view));
  }

  /** Goes to the beginning of the chosen segment; the choice is made again when that is damaged. False: none was chosen. */
  async toSegment(choose: () => Segment | undefined): Promise<boolean> {
    for (let segment = choose(); segment !== undefined; segment = choose()) {
      const { baseIndex, baseLeaderId } = segment.span;
      this.#state = new PastState(this.#options.store.view(), baseIndex, this.#detail);
      this.#state.leaderId = baseLeaderId === "" ? this.#options.segments.leaderAt(baseIndex) : baseLeaderId;
      for await (const objects of segment.state(this.#detail)) await this.#fill(objects);
      if (segment.condition !== "lost") return true;
    }
    return false;
  }

  /** The next entries up to an index, or to a gap. Each is to be applied before the next is asked for. */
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
    for (let from = 0; from < objects.length; from += FILL_OBJECTS)
      await this.#work(() => this.#state.fill(objects.slice(from, from + FILL_OBJECTS)));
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
