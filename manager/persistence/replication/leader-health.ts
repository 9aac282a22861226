// Decides when a leader should transfer leadership because its event loop or disk is too slow for the election timeout,
// or its disk is full. The driver performs the transfer.

import type { Clock } from "../../../proto/base/clock.ts";
import { ELECTION_MS } from "./ticker.ts";

const LOOP_DELAY_MAX_MS = ELECTION_MS / 3;
/** Number of consecutive ticks with such a delay. */
const LOOP_DELAY_TICKS = 5;
const APPEND_MAX_MS = ELECTION_MS;
const APPEND_MEAN_MAX_MS = ELECTION_MS / 3;
/** Weight of the latest append in the moving average. */
const APPEND_WEIGHT = 0.2;
const APPENDS_LEAST = 5;
/**
 * Interval between attempts. It doubles each time, so that a group of slow hosts does not keep passing leadership
 * around.
 */
const RETRY_FIRST_MS = 10_000;
const RETRY_MAX_MS = 160_000;
/** The backoff resets after this long without an attempt. */
const BACKOFF_RESET_MS = 300_000;

export interface LeaderHealth {
  /** The largest event loop delay since the last tick. */
  readonly loopDelayMs: number;
  /** Multiplies all time limits, because a busy event loop also delays writes. Defaults to 1. */
  readonly timeoutFactor?: number | undefined;
  /** When the current write started. */
  readonly appendSinceMs: number | undefined;
  /** The reason, if the disk is full. */
  readonly full: string | undefined;
}

export class LeaderHealthCheck {
  readonly #clock: Clock;
  #slowTicks = 0;
  #appends = 0;
  #appendMeanMs = 0;
  #againMs = RETRY_FIRST_MS;
  #triedMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records the duration of a completed write. */
  appended(tookMs: number): void {
    this.#appends += 1;
    this.#appendMeanMs += APPEND_WEIGHT * (tookMs - this.#appendMeanMs);
  }

  /**
   * Call on every tick, on followers too. Returns why this node should give up leadership, or undefined if it is
   * healthy.
   */
  check(health: LeaderHealth): string | undefined {
    this.#slowTicks = health.loopDelayMs > LOOP_DELAY_MAX_MS * (health.timeoutFactor ?? 1) ? this.#slowTicks + 1 : 0;
    return this.#reason(health);
  }

  /** Returns whether the backoff allows an attempt, and records the attempt if so. */
  mayTry(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#triedMs !== undefined && nowMs - this.#triedMs < this.#againMs) return false;
    const isCalm = this.#triedMs === undefined || nowMs - this.#triedMs > BACKOFF_RESET_MS;
    this.#againMs = isCalm ? RETRY_FIRST_MS : Math.min(RETRY_MAX_MS, this.#againMs * 2);
    this.#triedMs = nowMs;
    return true;
  }

  #reason(health: LeaderHealth): string | undefined {
    if (health.full !== undefined) return `its disk is full: ${health.full}`;
    if (this.#slowTicks >= LOOP_DELAY_TICKS) return `its event loop is delayed by ${Math.round(health.loopDelayMs)} ms`;
    const { appendSinceMs, timeoutFactor = 1 } = health;
    if (appendSinceMs !== undefined && this.#clock.monotonicMs() - appendSinceMs > APPEND_MAX_MS * timeoutFactor)
      return `a write to its disk takes more than ${APPEND_MAX_MS * timeoutFactor} ms`;
    if (this.#appends >= APPENDS_LEAST && this.#appendMeanMs > APPEND_MEAN_MAX_MS * timeoutFactor)
      return `writes to its disk take ${Math.round(this.#appendMeanMs)} ms`;
    return undefined;
  }
}
