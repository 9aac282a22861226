// Lets callers wait for a response from one node. A wait for many nodes takes them one at a time, because checking all
// of them after each acknowledgement would cost the square of their number.

import type { Clock } from "../../../../proto/base/clock.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";

export class NodeWaiters {
  /** By node id. Invariant: no set is empty. */
  readonly #waiting = new Map<string, Set<Notifier>>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves at the next `wake` for the node, or after `maxMs`. Rejects with the signal's reason. */
  async wait(nodeId: string, signal: AbortSignal, maxMs?: number): Promise<void> {
    const notice = new Notifier();
    const notices = this.#waiting.getOrInsert(nodeId, new Set()).add(notice);
    try {
      await notice.waitAtMost(this.#clock, maxMs, signal);
    } finally {
      notices.delete(notice);
      if (notices.size === 0) this.#waiting.delete(nodeId);
    }
  }

  wake(nodeId: string): void {
    for (const notice of this.#waiting.get(nodeId) ?? []) notice.raise();
  }

  wakeAll(): void {
    for (const nodeId of this.#waiting.keys()) this.wake(nodeId);
  }
}
