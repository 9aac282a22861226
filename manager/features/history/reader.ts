// Answers history queries from the segments. Each reader holds its own state, so the number of readers is limited.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type SwarmError, exhausted, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { printTimestamp, printEarliestTimestamp } from "../../../proto/base/timestamp.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { Cursor, type CursorOptions } from "./cursor.ts";
import type { Segment } from "./segment.ts";
import type { CommitRange, Detail, History, HistoricalCommit, HistoricalView, HistoryCoverage } from "./types.ts";

const READERS_MAX = 32;
/** Reader slots that stalling clients cannot take, reserved for `--at`, `diff`, Redis and the shared live reader. */
const RESERVED_READERS = 8;
const LOADING_MAX = 2;
/** How long a reader waits at a gap that is being fetched. */
const GAP_WAIT_MS = 5_000;
/** Limit on a single wait, because the wall clock may change during it. */
const RECHECK_MS = 60_000;

export interface ReaderOptions extends CursorOptions {
  readonly isFetching: () => boolean;
}

export class Reader implements History {
  readonly #options: ReaderOptions;
  readonly #loading = new Semaphore(LOADING_MAX);
  readonly #readers = new Set<Notifier>();
  #isClosed = false;

  constructor(options: ReaderOptions) {
    this.#options = options;
  }

  /** Notifies readers that there may be more to read. */
  wake(): void {
    for (const reader of this.#readers) reader.raise();
  }

  close(): void {
    this.#isClosed = true;
    this.wake();
  }

  reach(): HistoryCoverage {
    const { clock, segments } = this.#options;
    const gaps = segments.gaps().map(({ fromMs, toMs }) => ({ fromMs, toMs }));
    return { fromMs: segments.all[0]?.span.fromMs ?? clock.now(), gaps, diskBytes: segments.diskBytes };
  }

  async stateAt(atMs: UnixMs, signal: AbortSignal, detail?: Detail): Promise<HistoricalView> {
    const reader = this.#admit(READERS_MAX);
    try {
      return await this.#loading.run(() => this.#stateAt(atMs, signal, detail), signal);
    } finally {
      this.#readers.delete(reader);
    }
  }

  commits({ from, ...rest }: CommitRange, signal: AbortSignal): AsyncIterable<HistoricalCommit> {
    // Resolve "now" at the time of the call, not when iteration starts.
    return this.#commits(
      { from: from === "now" ? { afterIndex: this.#options.store.version } : from, ...rest },
      signal,
    );
  }

  async #stateAt(atMs: UnixMs, signal: AbortSignal, detail?: Detail): Promise<HistoricalView> {
    const { segments } = this.#options;
    const cursor = new Cursor(this.#options, signal, detail);
    if (atMs === Infinity) {
      await cursor.toPresent();
      return { ...cursor.view(), leaderId: segments.leaderAt(cursor.index) };
    }
    if (!(await cursor.toSegment(() => segments.before(atMs)))) throw this.#notCovered(atMs);
    const { lastIndex } = segments;
    for await (const entry of cursor.entries(lastIndex)) {
      if (entry.atMs > atMs) return cursor.view();
      await cursor.apply(entry);
    }
    const gap = segments.gaps().find(({ after }) => after === cursor.index);
    if (cursor.index >= lastIndex || gap?.fromMs === atMs) return cursor.view();
    throw this.#notCovered(atMs);
  }

  async *#commits(
    range: CommitRange & { readonly from: object },
    signal: AbortSignal,
  ): AsyncGenerator<HistoricalCommit, void> {
    const { clock, store } = this.#options;
    const { afterIndex, sinceMs } = { afterIndex: -1, sinceMs: -Infinity, ...range.from };
    const untilMs = typeof range.until === "number" ? range.until : Infinity;
    const endIndex = range.until === "now" ? store.version : Infinity;
    const first = (): Segment | undefined => this.#first({ afterIndex, sinceMs });
    const isPast = afterIndex < store.version;
    const cursor = new Cursor(this.#options, signal, range.detail);
    const reader = this.#admit(range.mayStall === true ? READERS_MAX - RESERVED_READERS : READERS_MAX);
    try {
      if (!isPast || !(await this.#loading.run(() => cursor.toSegment(first), signal))) await cursor.toPresent();
      for (let hasBegun = false; ;) {
        const isLast = range.until === "now" || clock.now() >= untilMs;
        const lastIndex = Math.min(endIndex, store.version);
        for await (const entry of cursor.entries(lastIndex)) {
          if (entry.atMs > untilMs) return;
          const commit = await cursor.apply(entry);
          hasBegun ||= entry.index > afterIndex && entry.atMs >= sinceMs;
          if (hasBegun) yield { ...commit, view: cursor.view() };
        }
        if (cursor.index < lastIndex) await this.#crossGap(cursor, reader, signal);
        else if (isLast) return;
        else if (cursor.index >= store.version) await this.#wait(reader, untilMs - clock.now(), signal);
      }
    } finally {
      this.#readers.delete(reader);
    }
  }

  #first({ afterIndex, sinceMs }: { readonly afterIndex: number; readonly sinceMs: UnixMs }): Segment | undefined {
    const { clock, segments } = this.#options;
    const { all } = segments;
    if (afterIndex >= 0) return all.findLast(({ span }) => span.baseIndex <= afterIndex) ?? all[0];
    // A later segment with a time before the first segment's was recorded with a wrong clock.
    const { fromMs } = this.reach();
    return sinceMs <= fromMs && fromMs <= clock.now() ? all[0] : (segments.before(sinceMs - 1) ?? all[0]);
  }

  async #crossGap(cursor: Cursor, reader: Notifier, signal: AbortSignal): Promise<void> {
    const { clock, isFetching, segments } = this.#options;
    const after = cursor.index;
    const endMs = clock.monotonicMs() + GAP_WAIT_MS;
    while (segments.within({ after, upTo: after + 1 }) === undefined) {
      if (!isFetching() || clock.monotonicMs() >= endMs) {
        if (!(await cursor.toSegment(() => segments.all.find(({ span }) => span.baseIndex > after))))
          await cursor.toPresent();
        return;
      }
      await this.#wait(reader, Math.ceil(endMs - clock.monotonicMs()), signal);
    }
  }

  async #wait(reader: Notifier, ms: number, signal: AbortSignal): Promise<void> {
    if (this.#isClosed) throw unavailable("the manager is stopping");
    await reader.waitAtMost(this.#options.clock, ms === Infinity ? ms : Math.min(ms, RECHECK_MS), signal);
  }

  #admit(readersMax: number): Notifier {
    if (this.#readers.size >= readersMax)
      throw exhausted(
        "too many clients are reading this manager's events and history; try again later or use another manager",
      );
    const reader = new Notifier();
    this.#readers.add(reader);
    return reader;
  }

  #notCovered(atMs: UnixMs): SwarmError {
    const { fromMs, gaps } = this.reach();
    const gap = gaps.findLast((each) => each.fromMs <= atMs);
    const but =
      gap === undefined
        ? ""
        : `, but has a gap between ${printTimestamp(gap.fromMs)} and ${printEarliestTimestamp(gap.toMs)}`;
    return preconditionError(
      `this manager's history reaches back to ${printEarliestTimestamp(fromMs)}${but}; specify a later time`,
    );
  }
}
