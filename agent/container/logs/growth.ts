// Lets a sender follow a container's log until the container has stopped writing.

import { tryWatch } from "../../../native/index.ts";
import { Notifier } from "../../../proto/base/notifier.ts";

export class LogGrowth {
  readonly #more = new Notifier();
  #isEnded = false;

  /** Signals that the container has stopped writing. */
  end(): void {
    this.#isEnded = true;
    this.#more.raise();
  }

  /**
   * Runs `drain`, which sends everything written so far, and waits for more in `dir`. Returns false at the end of the
   * log.
   */
  async round(dir: string, drain: () => Promise<void>, signal: AbortSignal): Promise<boolean> {
    const isLast = this.#isEnded;
    // Watch for one change only, because a container can make thousands per second.
    const watcher = tryWatch(dir, () => {
      watcher?.close();
      this.#more.raise();
    });
    try {
      await drain();
      if (!isLast && watcher !== undefined) await this.#more.wait(signal);
      return !isLast;
    } finally {
      watcher?.close();
    }
  }
}
