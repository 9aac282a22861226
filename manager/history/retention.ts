// How much history a manager keeps: by age, by size, and by the room that its log needs on the same disk.

import type { Clock, UnixMs } from "../../proto/base/clock.ts";

export const KEEP_MS: number = 7 * 24 * 3_600_000;
export const KEEP_BYTES: number = 512 * 1_048_576;
/** Left free for the log's entries and its next snapshot. */
export const RESERVE_BYTES: number = 128 * 1_048_576;
/** Of the size that is kept, never given up for room: what fills a disk would take that too, and with it the record of how it began. */
export const SPARED_SHARE: number = 1 / 16;
const JUMP_MS = 3_600_000;
const DOUBT_MS = 24 * 3_600_000;

/**
 * The time by which segments age. A wall clock that has jumped ahead is believed only after a day. It may be wrong from the start, so
 * time begins no later than when the oldest segment, which ends at `oldestMs`, is due to go.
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
