// Remembers the tasks that have just connected to a container from their own address. A server may look up its
// allow-list only after it has accepted such a connection, and the answer must then include that address.

import type { Clock } from "../../../proto/base/clock.ts";

/** Short, because a task's address ends with the task, and some clients keep an answer forever. */
const RECENT_MS = 10_000;

export class EarlyCallers {
  readonly #clock: Clock;
  /** Monotonic times by address, oldest first. */
  readonly #heard = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(address: string): void {
    this.#expire();
    this.#heard.delete(address);
    this.#heard.set(address, this.#clock.monotonicMs());
  }

  get recent(): ReadonlySet<string> {
    this.#expire();
    return new Set(this.#heard.keys());
  }

  #expire(): void {
    for (const [address, heardMs] of this.#heard) {
      if (this.#clock.monotonicMs() - heardMs < RECENT_MS) return;
      this.#heard.delete(address);
    }
  }
}
