// Decides how long proposals wait to be batched, so that they share one write, one frame per peer and one response.
// They first wait for input that has already arrived, because clients that were answered together send their next
// requests together. They then wait while the local disk is busy, since they could not become durable anyway. That wait
// is short, because the other managers can commit without a slow disk.

import type { Clock } from "../../../proto/base/clock.ts";

/** Proposals wait for a write in progress until it is this old. */
const GATHER_MS = 10;

export interface ProposalBatchingOptions {
  readonly clock: Clock;
  /** When the current write started, or undefined if there is none. Its completion triggers a turn. */
  readonly busySinceMs: () => number | undefined;
  /** Requests a turn of the driver loop. */
  readonly wake: () => void;
}

export class ProposalBatching {
  readonly #options: ProposalBatchingOptions;
  /** Whether the input that arrived along with the first waiting proposal has been processed. */
  #isComplete = false;
  #cancelPoll: (() => void) | undefined;
  #cancelWait: (() => void) | undefined;

  constructor(options: ProposalBatchingOptions) {
    this.#options = options;
  }

  /** Whether to wait for another turn. If so, that turn is scheduled. */
  shouldWait(): boolean {
    if (!this.#isComplete) {
      this.#completeLater();
      return true;
    }
    this.#isComplete = this.#isDiskBusy();
    return this.#isComplete;
  }

  stop(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
    this.#cancelWait?.();
    this.#cancelWait = undefined;
  }

  #completeLater(): void {
    this.#cancelPoll ??= this.#options.clock.after(0, () => {
      this.#cancelPoll = undefined;
      this.#isComplete = true;
      this.#options.wake();
    });
  }

  /** Whether a write started less than GATHER_MS ago. If so, schedules a turn for when that time is up. */
  #isDiskBusy(): boolean {
    const { clock, busySinceMs, wake } = this.#options;
    const sinceMs = busySinceMs();
    const leftMs = sinceMs === undefined ? 0 : sinceMs + GATHER_MS - clock.monotonicMs();
    if (leftMs <= 0) return false;
    // One timer serves many writes, because an extra turn costs less than a timer per write. Round up, or a fractional
    // remainder would fire repeatedly.
    this.#cancelWait ??= clock.after(Math.ceil(leftMs), () => {
      this.#cancelWait = undefined;
      wake();
    });
    return true;
  }
}
