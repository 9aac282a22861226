// Lets callers wait, for a bounded time, until an update of the network table gives them what they need.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { Notifier } from "../../../proto/base/notifier.ts";

const WAIT_MS_MAX = 10_000;

export class TableWaiters {
  readonly #clock: Clock;
  readonly #waiting: Set<Notifier> = new Set();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this after each table update. */
  notify(): void {
    for (const notice of this.#waiting) notice.raise();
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
