// Lets callers wait until an update of the network table gives them what they need.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { Notifier } from "../../../proto/base/notifier.ts";

const WAIT_MS_MAX = 10_000;

export class TableWaiters {
  readonly #clock: Clock;
  readonly #waiting: Set<Notifier> = new Set();
  /** The waits of `untilCancelled`, by container ID. */
  readonly #cancellable: Map<string, Notifier> = new Map();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this after each table update. */
  notify(): void {
    for (const notice of [...this.#waiting, ...this.#cancellable.values()]) notice.raise();
  }

  /** Waits without a deadline. Returns true once `check` passes, or false after `cancel`. */
  async untilCancelled(containerId: string, check: () => boolean, signal: AbortSignal): Promise<boolean> {
    const notice = new Notifier();
    const isWanted = (): boolean => this.#cancellable.get(containerId) === notice;
    this.cancel(containerId);
    this.#cancellable.set(containerId, notice);
    try {
      while (isWanted() && !check()) await notice.wait(signal);
      return isWanted();
    } finally {
      if (isWanted()) this.#cancellable.delete(containerId);
    }
  }

  cancel(containerId: string): void {
    this.#cancellable.get(containerId)?.raise();
    this.#cancellable.delete(containerId);
  }

  /** Calls `check` after each table update until it returns a value. Throws DeadlineExceeded naming `what`. */
  async until<T>(check: () => T | undefined, what: string, signal: AbortSignal): Promise<T> {
    const notice = new Notifier();
    this.#waiting.add(notice);
    try {
      return await withDeadline({ clock: this.#clock, ms: WAIT_MS_MAX, what, parent: signal }, async (soon) => {
        for (let found = check(); ; found = check()) {
          if (found !== undefined) return found;
          await notice.wait(soon);
        }
      });
    } finally {
      this.#waiting.delete(notice);
    }
  }
}
