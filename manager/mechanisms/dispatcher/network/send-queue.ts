// Paces the table messages to all nodes together, in the order of their requests. A message and its acknowledgement
// cost far more than a change in it, so a busy leader sends fewer and larger messages.

import type { Clock } from "../../../../proto/base/clock.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { BatchWindow } from "../batch-window.ts";

/** Interval between messages under sustained load. */
const INTERVAL_MS = 2.5;
/** Enough to start one task with a published port among 1,000 nodes without delay. */
const BURST = 2_000;
/** A message that has waited this long goes regardless of the rate. */
const WAIT_MS_MAX = 2_000;
/** Queued messages are sent in slices of this many, so that Raft and heartbeats are served in between. */
const SLICE = 10;

/** The longest wait in the queue, in which each node has at most one message. It is negligible for a few nodes. */
export function queueMsMax(nodeCount: number): number {
  return nodeCount <= SLICE ? 0 : Math.min(WAIT_MS_MAX, Math.ceil(nodeCount * INTERVAL_MS));
}

export class SendQueue {
  readonly #clock: Clock;
  readonly #window: BatchWindow;
  readonly #head = new Semaphore(1);
  #length = 0;
  #sentInSlice = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#window = new BatchWindow({ clock, windowMs: INTERVAL_MS, burst: BURST });
  }

  /** Resolves when the caller may send one message. Rejects with the signal's reason. */
  async turn(signal: AbortSignal): Promise<void> {
    const dueMs = this.#clock.monotonicMs() + WAIT_MS_MAX;
    if (this.#length++ === 0) this.#sentInSlice = 0;
    try {
      await this.#head.run(async () => {
        const waitMs = this.#clock.monotonicMs() < dueMs ? this.#window.waitMs() : 0;
        if (waitMs > 0 || this.#sentInSlice >= SLICE) {
          await this.#clock.sleep(waitMs, signal);
          this.#sentInSlice = 0;
        }
        this.#window.take();
        this.#sentInSlice += 1;
      }, signal);
    } finally {
      this.#length -= 1;
    }
  }
}
