// Estimates the space that a volume's files take without its snapshots. Without btrfs quotas, only a scan tells that.

import { join } from "node:path";
import type { Clock } from "../../../../proto/base/clock.ts";
import { AUTO_STEP_BYTES } from "../../../../proto/model/volume/auto-size.ts";
import { DATA } from "../../record.ts";
import { directoryBytes } from "../../size.ts";
import type { Pool } from "../pool.ts";
import type { Usage } from "./plan.ts";

/** Writers may be paused meanwhile. */
const WAIT_MS_MAX = 1_000;
/** A result is reused for this many times as long as its scan took, and longer while the free space stays the same. */
const REST_FACTOR = 30;
const UNCHANGED_MS_MAX = 60_000;
const BLOCK_BYTES = 512;

export class LiveSize {
  /** The result of the last scan, or Infinity if there is none. */
  bytes: number = Infinity;
  readonly #pool: Pool;
  readonly #clock: Clock;
  /** Monotonic. Infinity during a scan. */
  #dueMs = -Infinity;
  #availableBytes = 0;

  constructor(pool: Pool, clock: Clock) {
    this.#pool = pool;
    this.#clock = clock;
  }

  isOutdated({ availableBytes }: Usage): boolean {
    const isUnchanged = Math.abs(availableBytes - this.#availableBytes) < AUTO_STEP_BYTES;
    return this.#clock.monotonicMs() >= this.#dueMs + (isUnchanged ? UNCHANGED_MS_MAX : 0);
  }

  /** A scan that takes long goes on in the background. */
  async refresh(usage: Usage, signal: AbortSignal): Promise<void> {
    if (this.isOutdated(usage)) await Promise.race([this.#scan(usage, signal), this.#clock.sleep(WAIT_MS_MAX, signal)]);
  }

  /** Never rejects. */
  async #scan({ availableBytes }: Usage, signal: AbortSignal): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    this.#dueMs = Infinity;
    this.#availableBytes = availableBytes;
    const scan = (until: AbortSignal): Promise<number> =>
      directoryBytes(join(this.#pool.dir, DATA), until, undefined, ({ blocks }) => blocks * BLOCK_BYTES);
    // An unknown size lets the volume grow, which is the safe side for its writers.
    this.bytes = await this.#pool.useAttached(scan, signal).catch(() => Infinity);
    const nowMs = this.#clock.monotonicMs();
    this.#dueMs = nowMs + (nowMs - startMs) * REST_FACTOR;
  }
}
