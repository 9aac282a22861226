// The core's apply thread. It applies committed entries in order, in time slices short enough for the node to keep
// voting and responding.

import type { Entry, Message } from "raft-ts";
import { defined } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";

/** Event loop time per slice. */
const SLICE_MS = 10;
/** Entries between clock checks. */
const CLOCK_CHECK_EVERY = 32;

export interface ApplyLoopOptions {
  readonly clock: Clock;
  readonly apply: (entry: Entry) => void;
  readonly deliver: (responses: readonly Message[]) => void;
  /** Runs the remaining work later, in a turn of the driver loop. */
  readonly resume: (work: () => void) => void;
}

export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  readonly #queue: Message[] = [];
  /** Number of applied entries of the first queued message. */
  #done = 0;
  #isPaused = false;
  #cancel: (() => void) | undefined;

  constructor(options: ApplyLoopOptions) {
    this.#options = options;
  }

  /** Queues a storageApply message. */
  push(work: Message): void {
    this.#queue.push(work);
    if (!this.#isPaused) this.#slice();
  }

  /** Applies everything without yielding. Used while the log is being opened. */
  finish(): void {
    this.stop();
    while (this.#queue.length > 0) this.#slice(Infinity);
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#isPaused = false;
  }

  #slice(lengthMs: number = SLICE_MS): void {
    const { clock, apply, deliver } = this.#options;
    const endMs = clock.monotonicMs() + lengthMs;
    while (this.#queue.length > 0) {
      const work = defined(this.#queue[0], "the first work");
      while (this.#done < work.entries.length) {
        apply(defined(work.entries[this.#done], "an entry to apply"));
        this.#done += 1;
        if (this.#done % CLOCK_CHECK_EVERY === 0 && clock.monotonicMs() >= endMs) {
          this.#pause();
          return;
        }
      }
      this.#queue.shift();
      this.#done = 0;
      deliver(work.responses);
    }
  }

  #pause(): void {
    this.#isPaused = true;
    this.#cancel = this.#options.clock.after(0, () =>
      this.#options.resume(() => {
        this.#isPaused = false;
        this.#slice();
      }),
    );
  }
}
