// Limits on a manager's history: age, size, and the free space that the Raft log needs on the same disk.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";

export const KEEP_MS: number = 7 * 24 * 3_600_000;
export const KEEP_BYTES: number = 512 * 1_048_576;
/** Space left free for log entries and the next snapshot. */
export const RESERVE_BYTES: number = 128 * 1_048_576;
/**
 * The share of the size limit that is never deleted to free space. Whatever fills the disk would use that too, and the
 * record of how it started would be lost.
 */
export const SPARED_SHARE: number = 1 / 16;
const JUMP_MS = 3_600_000;
const DOUBT_MS = 24 * 3_600_000;

/**
 * Returns the clock by which segments expire. A forward jump of the wall clock is trusted only after a day. The clock
 * may also be wrong at startup, so it starts no later than the expiry of the oldest segment, which ends at `oldestMs`.
 */
export function agingClock(clock: Clock, oldestMs: UnixMs): () => UnixMs {
  let offsetMs = Math.min(clock.now(), oldestMs + KEEP_MS) - clock.monotonicMs();
  let believedAtMs = clock.monotonicMs();
  return () => {
    const [wallMs, steadyMs] = [clock.now(), clock.monotonicMs()];
    if (wallMs - (steadyMs + offsetMs) < JUMP_MS || steadyMs - believedAtMs >= DOUBT_MS) {
      offsetMs = wallMs - steadyMs;
      believedAtMs = steadyMs;
    }
    return steadyMs + offsetMs;
  };
}
