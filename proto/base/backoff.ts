// Exponential backoff. It only computes delays: the caller does the waiting.

import type { Random } from "./random.ts";

export interface BackoffOptions {
  readonly firstMs: number;
  readonly maxMs: number;
  readonly random: Random;
}

/** Doubles from `firstMs` up to `maxMs`. Each delay is jittered to 50-100% so that clients do not retry in step. */
export class Backoff {
  readonly #options: BackoffOptions;
  #tries = 0;

  constructor(options: BackoffOptions) {
    this.#options = options;
  }

  /** Attempts since the last reset. */
  get tries(): number {
    return this.#tries;
  }

  /** The delay before the next attempt, as an integer. */
  nextMs(): number {
    const ceilingMs = Math.min(this.#options.maxMs, this.#options.firstMs * 2 ** Math.min(this.#tries, 30));
    this.#tries += 1;
    return Math.round(ceilingMs / 2 + (this.#options.random.float() * ceilingMs) / 2);
  }

  /** Call after a success. */
  reset(): void {
    this.#tries = 0;
  }
}
