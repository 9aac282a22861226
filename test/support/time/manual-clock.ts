// A clock that advances only when the test advances it. Timers fire in deadline order.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { pendingCrypto } from "./pending-crypto.ts";

interface Timer {
  readonly atMs: number;
  readonly action: () => void;
}

export class ManualClock implements Clock {
  #nowMs: number;
  /** In the order in which they fire. */
  readonly #timers: Timer[] = [];

  constructor(startMs: UnixMs = 1_700_000_000_000) {
    this.#nowMs = startMs;
  }

  now(): UnixMs {
    return Math.floor(this.#nowMs);
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  /** The number of pending timers. */
  get pending(): number {
    return this.#timers.length;
  }

  after(ms: number, action: () => void): () => void {
    const timer: Timer = { atMs: Number.isNaN(ms) ? Infinity : this.#nowMs + Math.max(0, ms), action };
    this.#timers.splice(this.#timers.findLastIndex(({ atMs }) => atMs <= timer.atMs) + 1, 0, timer);
    return () => {
      const at = this.#timers.indexOf(timer);
      if (at >= 0) this.#timers.splice(at, 1);
    };
  }

  sleep(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) {
        reject(signal.reason as Error);
        return;
      }
      const fail = (): void => {
        cancel();
        reject(signal.reason as Error);
      };
      const wake = (): void => {
        cancel();
        signal.removeEventListener("abort", fail);
        resolve();
      };
      const cancel = this.after(ms, wake);
      // Code sleeps for no time only to yield to the event loop, which must not wait for the test.
      if (ms === 0) setImmediate(wake);
      signal.addEventListener("abort", fail, { once: true });
    });
  }

  /** Advances time by `ms` and fires the timers that come due. Pending promises settle between timers. */
  async advance(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    for (;;) {
      await settled();
      if (pendingCrypto.size > 0) {
        await Promise.allSettled(pendingCrypto);
        continue;
      }
      const [next] = this.#timers;
      if (next === undefined || next.atMs > endMs) break;
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      this.#timers.shift();
      next.action();
    }
    this.#nowMs = endMs;
    await settled();
  }
}

/** Yields for several event loop ticks, so that pending promises settle and file I/O makes progress. */
export async function settled(turns = 5): Promise<void> {
  for (let turn = 0; turn < turns; turn += 1) await new Promise((resolve) => setImmediate(resolve));
}
