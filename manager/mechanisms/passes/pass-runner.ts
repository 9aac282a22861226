// Runs the passes once, in order, in one transaction. Each pass sees the changes of earlier ones, and a failing pass
// loses only its own changes. Pure, like the passes. reconcile-loop.ts decides when to run.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { StallClock, type StallSource, type Stalls } from "../../operations/stall-clock.ts";
import { type Pass, earlier } from "./pass.ts";
import { Resync } from "./resync.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

/** Changes per run: half a transaction, which keeps a run at about five milliseconds. */
const CHANGES_MAX = DEFAULTS.transactionChangesMax / 2;
/** A failed pass is resynced after this delay. */
const FAILED_RETRY_MS = 5_000;
/** Objects per resync batch, about as many as a pass visits in one run. */
const RESYNC_BATCH_SIZE = 200;
/** Passes finish their backlog before the next resync batch, but delay it by at most this many runs. */
const RESYNC_INTERVAL_RUNS = 10;

export interface PassRunnerOptions {
  readonly passes: readonly Pass[];
  readonly logger: Logger;
  /** Without it, as in a simulation, the clock starts at the first run and has no outages. */
  readonly stallClock?: StallSource;
  /** If true, exceptions from passes propagate. */
  readonly strict: boolean;
  readonly onFailure?: (passName: string) => void;
}

export interface RunResult {
  readonly changed: boolean;
  /** When to run again if nothing changes, or null for never. */
  readonly next: UnixMs | null;
}

export class PassRunner {
  readonly #options: PassRunnerOptions;
  readonly #stallClock: StallSource;
  /** Retry times of failed passes, by name. */
  readonly #retries = new Map<string, UnixMs>();
  /** Pending resyncs: one for all passes at the start of a term, and one for each failed pass. */
  #resyncs: { readonly passes: readonly Pass[]; readonly resync: Resync }[] = [];
  #runsSinceBatch = RESYNC_INTERVAL_RUNS;
  #failures = 0;

  constructor(options: PassRunnerOptions) {
    this.#options = options;
    this.#stallClock = options.stallClock ?? new StallClock();
  }

  /** Number of times that a pass threw. */
  get failures(): number {
    return this.#failures;
  }

  observe(events: readonly StoreEvent[]): void {
    for (const pass of this.#options.passes) observeAll(pass, events);
  }

  /**
   * Starts a resync, in which later runs feed every object to the passes in batches. Late delivery is harmless, because
   * passes read the current state.
   */
  showAll(view: ReadTx): void {
    this.#resyncs.push({ passes: this.#options.passes, resync: new Resync(view) });
  }

  run(tx: WriteTx, now: UnixMs): RunResult {
    const { logger, passes } = this.#options;
    for (const pass of passes) this.#retry(pass, { tx, now });
    this.#feedResync(tx);
    const stalls = this.#stallClock.read(now);
    const times = passes.map((pass, position) => {
      const mark = tx.mark();
      const next = this.#runPass(pass, tx, stalls);
      const events = tx.eventsSince(mark);
      if (events.length === 0) return next;
      logger.debug("a pass made changes", { pass: pass.name, changes: events.length });
      for (const later of passes.slice(position + 1)) observeAll(later, events);
      return next;
    });
    const next = earlier(times);
    // No pass has immediate work, so the next run gets another resync batch.
    if (next === null || next > now) this.#runsSinceBatch = RESYNC_INTERVAL_RUNS;
    return { changed: tx.eventsSince(0).length > 0, next: this.#resyncs.length > 0 ? now : next };
  }

  /** Starts the resync of a failed pass once its retry is due. */
  #retry(pass: Pass, { tx, now }: { readonly tx: WriteTx; readonly now: UnixMs }): void {
    const retryAt = this.#retries.get(pass.name);
    if (retryAt === undefined || retryAt > now) return;
    this.#retries.delete(pass.name);
    const others = this.#resyncs.filter(({ passes }) => passes.length !== 1 || passes[0] !== pass);
    this.#resyncs = [...others, { passes: [pass], resync: new Resync(tx) }];
  }

  #feedResync(tx: WriteTx): void {
    this.#runsSinceBatch += 1;
    const [first] = this.#resyncs;
    if (first === undefined || this.#runsSinceBatch <= RESYNC_INTERVAL_RUNS) return;
    this.#runsSinceBatch = 0;
    const events = first.resync.next(tx, RESYNC_BATCH_SIZE);
    for (const pass of first.passes) observeAll(pass, events);
    if (first.resync.isOver) this.#resyncs.shift();
  }

  #runPass(pass: Pass, tx: WriteTx, stalls: Stalls): UnixMs | null {
    const { logger, strict } = this.#options;
    const { now } = stalls;
    const limit = pass.carriesOn === true ? CHANGES_MAX : CHANGES_MAX / 2;
    try {
      const next = tx.nested(() => pass.run(tx, now, limit, stalls));
      return earlier([next, this.#retries.get(pass.name) ?? null]);
    } catch (error) {
      if (strict) throw error;
      this.#failures += 1;
      this.#options.onFailure?.(pass.name);
      this.#retries.set(pass.name, now + FAILED_RETRY_MS);
      logger.error(`pass ${pass.name} failed; its changes in this run were discarded`, {
        error: errorText(error),
        stack: error instanceof Error ? (error.stack ?? "") : "",
      });
      return now + FAILED_RETRY_MS;
    }
  }
}

function observeAll(pass: Pass, events: readonly StoreEvent[]): void {
  for (const event of events) pass.observe(event);
}
