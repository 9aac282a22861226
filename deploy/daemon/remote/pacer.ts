// Limits the rate of events for each key. After a burst, events wait for their turn, and fail if that is too far away.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";

export interface Rate {
  readonly perSecond: number;
  readonly burst: number;
}

const WAIT_MS_MAX = 5_000;
/** Beyond this, the key that has been quiet the longest is forgotten. */
const KEYS_MAX = 4_096;

export class Pacer {
  readonly #clock: Clock;
  readonly #rate: Rate;
  /** When each key's events so far would have ended at the steady rate. Least recently used first. */
  readonly #busyUntilMs = new BoundedMap<string, number>(KEYS_MAX);

  constructor(clock: Clock, rate: Rate) {
    this.#clock = clock;
    this.#rate = rate;
  }

  /** Resolves with true at the event's turn, or at once with false if the key has too many waiting. */
  async turn(key: string, signal: AbortSignal): Promise<boolean> {
    const nowMs = this.#clock.monotonicMs();
    const intervalMs = 1_000 / this.#rate.perSecond;
    const untilMs = Math.max(nowMs, this.#busyUntilMs.get(key) ?? nowMs) + intervalMs;
    const waitMs = untilMs - nowMs - this.#rate.burst * intervalMs;
    if (waitMs > WAIT_MS_MAX) return false;
    this.#busyUntilMs.set(key, untilMs);
    if (waitMs > 0) await this.#clock.sleep(waitMs, signal);
    return true;
  }
}
