// Tracks each node's heartbeat deadline and reports once when a node misses `grace` periods.

import type { Clock } from "../../../../proto/base/clock.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";

export interface HeartbeatsOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Returns the cluster's current heartbeat period, without jitter. */
  readonly periodMs: () => number;
  /** Called when the node's deadline expires. */
  readonly onUnresponsive: (nodeId: string) => void;
}

/** Jitter, as a fraction of the period. */
const SPREAD = DEFAULTS.heartbeatEpsilonMs / DEFAULTS.heartbeatPeriodMs;
/** A timer that fires this late means that the manager itself was stopped, suspended or starved of CPU. */
const LATE_MS = 1_000;

export class Heartbeats {
  readonly #options: HeartbeatsOptions;
  /** Functions that cancel the deadlines, by node id. */
  readonly #deadlines = new Map<string, () => void>();
  #closed = false;

  constructor(options: HeartbeatsOptions) {
    this.#options = options;
  }

  /** Records a heartbeat. Returns the next period, with new jitter, and sets the deadline to `grace` such periods. */
  beat(nodeId: string, grace: number = DEFAULTS.heartbeatGrace): number {
    const { random } = this.#options;
    const base = this.#options.periodMs();
    const periodMs = Math.round(base + (random.float() * 2 - 1) * base * SPREAD);
    this.forget(nodeId);
    if (this.#closed) return periodMs;
    this.#expect(nodeId, periodMs * grace);
    return periodMs;
  }

  /**
   * Sets the deadline. If the timer fires late, no heartbeat could have been received meanwhile, so the wait restarts.
   */
  #expect(nodeId: string, ms: number): void {
    const { clock, onUnresponsive } = this.#options;
    const dueMs = clock.monotonicMs() + ms;
    const cancel = clock.after(ms, () => {
      this.#deadlines.delete(nodeId);
      if (clock.monotonicMs() - dueMs > LATE_MS) this.#expect(nodeId, ms);
      else onUnresponsive(nodeId);
    });
    this.#deadlines.set(nodeId, cancel);
  }

  forget(nodeId: string): void {
    this.#deadlines.get(nodeId)?.();
    this.#deadlines.delete(nodeId);
  }

  /** Cancels all deadlines and prevents new ones. */
  close(): void {
    this.#closed = true;
    for (const cancel of this.#deadlines.values()) cancel();
    this.#deadlines.clear();
  }
}
