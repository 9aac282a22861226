// A token bucket that paces batches. After an idle period the first few go immediately, so a single service starts
// without delay. Under load one batch goes per window, so ten thousand changes take only a few commits.

import type { Clock } from "../../../proto/base/clock.ts";

export interface BatchWindowOptions {
  readonly clock: Clock;
  /** Interval between batches under load. */
  readonly windowMs: number;
  /** Number of batches that can go immediately after `burst * windowMs` of idle time. */
  readonly burst: number;
}

/** Use an instance from one loop only. */
export class BatchWindow {
  readonly #options: BatchWindowOptions;
  /** Invariant: in [0, burst]. Grows by one per window. */
  #turns: number;
  #atMs: number;

  constructor(options: BatchWindowOptions) {
    this.#options = options;
    this.#turns = options.burst;
    this.#atMs = options.clock.monotonicMs();
  }

  /** Returns the milliseconds until a token is available. */
  waitMs(): number {
    this.#refill();
    return this.#turns >= 1 ? 0 : Math.ceil((1 - this.#turns) * this.#options.windowMs);
  }

  /** Waits for a token and takes it. Rejects with the signal's reason. */
  async turn(signal: AbortSignal): Promise<void> {
    for (let waitMs = this.waitMs(); waitMs > 0; waitMs = this.waitMs()) {
      await this.#options.clock.sleep(waitMs, signal);
    }
    this.take();
  }

  /** Takes a token even if none is available, because a full batch must not wait. */
  take(): void {
    this.#refill();
    this.#turns = Math.max(0, this.#turns - 1);
  }

  #refill(): void {
    const { clock, windowMs, burst } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#turns = Math.min(burst, this.#turns + (nowMs - this.#atMs) / windowMs);
    this.#atMs = nowMs;
  }
}
