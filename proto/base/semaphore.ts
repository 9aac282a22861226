// A FIFO semaphore that limits concurrency. It adds the cancellation of a single waiter, which async-mutex lacks.

import { Semaphore as Slots } from "async-mutex";
import { abortable } from "./abort.ts";

export class Semaphore {
  readonly #slots: Slots;

  constructor(count: number) {
    this.#slots = new Slots(count);
  }

  /** Runs `action` once a slot is free. Rejects with the signal's reason if it aborts first. */
  async run<T>(action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    signal.throwIfAborted();
    const isFree = !this.#slots.isLocked();
    const turn = this.#slots.acquire();
    try {
      await (isFree ? turn : abortable(turn, signal));
      return await action();
    } finally {
      // A cancelled waiter stays in the queue, and passes the slot on when its turn comes.
      void turn.then(([, release]) => release());
    }
  }
}
