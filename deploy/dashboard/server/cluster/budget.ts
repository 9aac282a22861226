// Limits the CPU time that a process spends on loading views again. After a quiet period, views follow a change at
// once. Under constant changes they take turns, however many users and views there are.

import type { Clock } from "../../../../proto/base/clock.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";

/** Of one core. It includes comparing and sending the results. */
const SHARE = 0.04;
const BURST_MS = 250;
/** One slow load, or a pause of the process, delays the next by at most this divided by the share. */
const DEBT_MAX_MS = 100;

export class Budget {
  readonly #clock: Clock;
  readonly #turns = new Semaphore(1);
  #balanceMs = BURST_MS;
  #updatedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#updatedMs = clock.monotonicMs();
  }

  /** Calls `action` in its turn, and charges the time until the event loop is free. Waiting for RPCs costs nothing. */
  async run<T>(action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const started = await this.#turns.run(async () => {
      this.#add(0);
      if (this.#balanceMs < 0) await this.#clock.sleep(-this.#balanceMs / SHARE, signal);
      const startMs = this.#clock.monotonicMs();
      const result = Promise.allSettled([action()]);
      // From a microtask, the next tick comes after all other microtasks and before any I/O.
      await new Promise((resolve) => process.nextTick(resolve));
      this.#add(startMs - this.#clock.monotonicMs());
      return { result };
    }, signal);
    const [outcome] = await started.result;
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  }

  #add(ms: number): void {
    const nowMs = this.#clock.monotonicMs();
    const savedMs = Math.min(BURST_MS, this.#balanceMs + (nowMs - this.#updatedMs) * SHARE);
    this.#balanceMs = Math.max(-DEBT_MAX_MS, savedMs + ms);
    this.#updatedMs = nowMs;
  }
}
