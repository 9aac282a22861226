// Generates the core's ticks from the monotonic clock. A stalled process does not catch up: a late wake-up produces one
// tick, after the messages that arrived meanwhile.

import type { Clock } from "../../../proto/base/clock.ts";

export const TICK_MS = 100;
export const HEARTBEAT_TICKS = 1;
export const ELECTION_TICKS = 10;
export const ELECTION_MS: number = ELECTION_TICKS * TICK_MS;

const NODES_PER_FACTOR = 250;
const FACTOR_MAX = 5;

/**
 * How many times longer than usual a silent leader is tolerated. In a large cluster its garbage collections take
 * longer, and an election costs more than a stall, because every node must reconnect.
 */
export function leaderTimeoutFactor(nodeCount: number): number {
  return Math.min(FACTOR_MAX, 1 + Math.floor(nodeCount / NODES_PER_FACTOR));
}

/** After a wake-up this late, pending socket input is processed before the tick. */
const LATE_MS = TICK_MS / 2;

export interface TickerOptions {
  readonly clock: Clock;
  /** `lateMs` is how late the wake-up was. */
  readonly onTick: (lateMs: number) => void;
}

export class Ticker {
  readonly #options: TickerOptions;
  #cancel: (() => void) | undefined;

  constructor(options: TickerOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#cancel === undefined) this.#arm(this.#options.clock.monotonicMs() + TICK_MS);
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #arm(dueMs: number): void {
    const { clock } = this.#options;
    this.#cancel = clock.after(Math.max(0, dueMs - clock.monotonicMs()), () => {
      const lateMs = Math.max(0, clock.monotonicMs() - dueMs);
      if (lateMs < LATE_MS) this.#tick(dueMs, lateMs);
      // A zero-length timer runs after the next socket poll.
      else this.#cancel = clock.after(0, () => this.#tick(clock.monotonicMs(), lateMs));
    });
  }

  #tick(dueMs: number, lateMs: number): void {
    this.#arm(dueMs + TICK_MS);
    this.#options.onTick(lateMs);
  }
}
