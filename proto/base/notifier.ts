// A coalescing wake-up signal for level-triggered loops: several notifications before a wait count as one.

import type { Clock } from "./clock.ts";

/** Supports one waiter at a time. */
export class Notifier {
  #raised = false;
  #wake: (() => void) | undefined;

  /** Wakes the current waiter, or makes the next wait return immediately. */
  raise(): void {
    this.#raised = true;
    this.#wake?.();
  }

  /** Resolves once raise() has been called since the last wait. Rejects with the signal's reason when it aborts. */
  wait(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        this.#wake = undefined;
        signal.removeEventListener("abort", fail);
        this.#raised = false;
        resolve();
      };
      const fail = (): void => {
        this.#wake = undefined;
        signal.removeEventListener("abort", fail);
        reject(signal.reason as Error);
      };
      if (signal.aborted) fail();
      else if (this.#raised) settle();
      else {
        this.#wake = settle;
        signal.addEventListener("abort", fail, { once: true });
      }
    });
  }

  /** Like `wait`, but also resolves after `ms`, unless that is undefined or infinite. */
  waitAtMost(clock: Clock, ms: number | undefined, signal: AbortSignal): Promise<void> {
    const cancel = ms === undefined || ms === Infinity ? undefined : clock.after(ms, () => this.raise());
    return this.wait(signal).finally(cancel);
  }
}
