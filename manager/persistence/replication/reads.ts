// Read barriers, which wait until everything that was committed before the read is applied (thesis 6.4). Barriers from
// one turn share one round. Leases are not used, because a paused process would serve stale data.

import type { Index, ReadState, StepError } from "raft-ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type SwarmError, exhausted } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";

/** Timeout for a majority to confirm a read. */
export const READ_TIMEOUT_MS = 5_000;
/** Retry interval, because a request that was forwarded to the leader may be lost. */
const RETRY_MS = 500;
/** Limit on waiting barriers. Further ones are rejected. */
const WAITING_MAX = 10_000;

interface Barrier {
  readonly deadlineMs: number;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  isOver: boolean;
}

interface Round {
  readonly context: Uint8Array;
  readonly barriers: readonly Barrier[];
  requestedMs: number;
}

export interface ReadsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly request: (context: Uint8Array) => StepError | null;
  /** Explains why no majority is responding. */
  readonly why: () => SwarmError;
  /** Requests a turn of the driver loop. */
  readonly wake: () => void;
}

export class Reads {
  readonly #options: ReadsOptions;
  #gathering: Barrier[] = [];
  /** By context, in request order. */
  readonly #rounds = new Map<string, Round>();
  /** Confirmed reads that are waiting for their index to be applied. */
  #confirmed: { readonly index: Index; readonly barriers: readonly Barrier[] }[] = [];
  #count = 0;
  #failure: Error | undefined;

  constructor(options: ReadsOptions) {
    this.#options = options;
  }

  barrier(signal: AbortSignal): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (signal.aborted) return Promise.reject(signal.reason as Error);
    if (this.#count >= WAITING_MAX)
      return Promise.reject(exhausted("too many reads are waiting on this manager; try again later"));
    return new Promise((resolve, reject) => {
      const end = (action: () => void) => (): void => {
        if (barrier.isOver) return;
        barrier.isOver = true;
        this.#count -= 1;
        signal.removeEventListener("abort", abort);
        action();
      };
      const barrier: Barrier = {
        deadlineMs: this.#options.clock.monotonicMs() + READ_TIMEOUT_MS,
        resolve: end(resolve),
        reject: (error) => end(() => reject(error))(),
        isOver: false,
      };
      const abort = (): void => barrier.reject(signal.reason as Error);
      signal.addEventListener("abort", abort, { once: true });
      this.#count += 1;
      this.#gathering.push(barrier);
      this.#options.wake();
    });
  }

  /** Starts one round for the queued barriers. */
  flush(): void {
    if (this.#gathering.length === 0) return;
    // The context is random, so that a response meant for this node before a restart cannot match.
    const round: Round = { context: this.#options.random.bytes(16), barriers: this.#gathering, requestedMs: 0 };
    this.#gathering = [];
    this.#rounds.set(keyOf(round.context), round);
    this.#request(round);
  }

  answered(state: ReadState): void {
    const key = keyOf(state.context);
    const round = this.#rounds.get(key);
    if (round === undefined) return;
    this.#rounds.delete(key);
    if (state.kind === "ready") this.#confirmed.push({ index: state.index, barriers: round.barriers });
    else this.#refuse(round);
  }

  /** Releases the barriers whose index is applied. */
  advance(applied: Index): void {
    if (this.#confirmed.length === 0) return;
    const ready = this.#confirmed.filter((each) => each.index <= applied);
    if (ready.length === 0) return;
    this.#confirmed = this.#confirmed.filter((each) => each.index > applied);
    for (const { barriers } of ready) for (const barrier of barriers) barrier.resolve();
  }

  tick(nowMs: number): void {
    const { why } = this.#options;
    for (const [key, round] of this.#rounds) {
      for (const barrier of round.barriers) if (!barrier.isOver && nowMs >= barrier.deadlineMs) barrier.reject(why());
      if (round.barriers.every((barrier) => barrier.isOver)) this.#rounds.delete(key);
      else if (nowMs - round.requestedMs >= RETRY_MS) this.#request(round);
    }
    for (const { barriers } of this.#confirmed)
      for (const barrier of barriers) if (nowMs >= barrier.deadlineMs) barrier.reject(why());
    this.#confirmed = this.#confirmed.filter((each) => each.barriers.some((barrier) => !barrier.isOver));
  }

  /** Rejects all current and future barriers. */
  fail(error: Error): void {
    this.#failure ??= error;
    const waiting = [
      ...this.#gathering,
      ...[...this.#rounds.values()].flatMap((round) => round.barriers),
      ...this.#confirmed.flatMap((each) => each.barriers),
    ];
    this.#gathering = [];
    this.#rounds.clear();
    this.#confirmed = [];
    for (const barrier of waiting) barrier.reject(error);
  }

  #request(round: Round): void {
    round.requestedMs = this.#options.clock.monotonicMs();
    const error = this.#options.request(round.context);
    if (error === null) return;
    this.#rounds.delete(keyOf(round.context));
    this.#refuse(round);
  }

  #refuse(round: Round): void {
    const error = this.#options.why();
    for (const barrier of round.barriers) barrier.reject(error);
  }
}

function keyOf(context: Uint8Array): string {
  return Buffer.from(context).toString("hex");
}
