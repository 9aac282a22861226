// Paces registrations. Each is followed by a node's whole network table, assignments and statuses, and all nodes
// register with a new leader at once. Serving them together would stall Raft's heartbeats and cause the next election.

import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import { BatchWindow } from "./batch-window.ts";

/** Queued nodes are admitted one per timer, so a busy event loop admits fewer. */
const INTERVAL_MS = 10;
const BURST = 25;

interface Waiter extends PromiseWithResolvers<undefined> {
  readonly nodeId: string;
}

export class RegistrationQueue {
  readonly #clock: Clock;
  readonly #window: BatchWindow;
  /** At most one per node. Last in, first out, because the node that has waited longest is about to time out. */
  readonly #waiting: Waiter[] = [];
  #isDraining = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#window = new BatchWindow({ clock, windowMs: INTERVAL_MS, burst: BURST });
  }

  /** Resolves when the node may register. Rejects with the signal's reason, or when the node calls again. */
  async turn(nodeId: string, signal: AbortSignal): Promise<void> {
    if (this.#isDraining || this.#window.waitMs() > 0) await this.#wait(nodeId, signal);
    this.#window.take();
  }

  async #wait(nodeId: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    // The queue is last in, first out, so an older call of this node would be admitted later and end the newer session.
    // It is rejected instead.
    this.#remove((each) => each.nodeId === nodeId)?.reject(unavailable("the node registered again"));
    const waiter = { nodeId, ...Promise.withResolvers<undefined>() };
    this.#waiting.push(waiter);
    if (!this.#isDraining) this.#drain();
    try {
      await abortable(waiter.promise, signal);
    } catch (error) {
      this.#remove((each) => each === waiter);
      throw error;
    }
  }

  #remove(matches: (waiter: Waiter) => boolean): Waiter | undefined {
    const index = this.#waiting.findIndex(matches);
    return index === -1 ? undefined : this.#waiting.splice(index, 1)[0];
  }

  #drain(): void {
    this.#isDraining = this.#waiting.length > 0;
    if (!this.#isDraining) return;
    this.#clock.after(INTERVAL_MS, () => {
      this.#waiting.pop()?.resolve(undefined);
      this.#drain();
    });
  }
}
