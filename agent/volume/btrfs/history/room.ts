// Measures how much room a volume has for snapshots. It needs no btrfs quotas, and runs no program.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { imageBytes, spaceOf } from "../image.ts";
import type { Pool } from "../pool.ts";

export interface Room {
  readonly availableBytes: number;
  /** With this much available, or less, the volume keeps no snapshot. */
  readonly reserveBytes: number;
  /** With this much available, or more, it keeps all. */
  readonly roomyBytes: number;
}

export const WATCH_MS_MIN = 20;
/** About as fast as a process can write to the page cache. Space is checked before this could use it up. */
export const WRITTEN_BYTES_PER_MS: number = 2 * 2 ** 20;
/** More than the share at which a volume counts as nearly full, so snapshots never raise that alert. */
const RESERVE_SHARE = 0.15;
export const ROOMY_SHARE = 0.35;
/** Data that is still in the page cache, or not yet committed. statfs(2) counts neither. */
const PENDING_COUNTERS = ["bytes_may_use", "bytes_reserved"];

/** A spare copy must be able to return the room that a transfer has borrowed, so its history may not use that. */
export async function roomOf(pool: Pool, { isSpare }: { readonly isSpare: boolean }): Promise<Room> {
  const { capacityBytes, dir, lentBytes, sysfs } = pool;
  // These reads never block, and are too frequent for the thread pool.
  const pending = PENDING_COUNTERS.map((name) => Number(readFileSync(join(sysfs, "allocation", "data", name), "utf8")));
  const borrowedBytes = isSpare ? Math.max(0, (await imageBytes(dir)) - capacityBytes - lentBytes) : 0;
  const { availableBytes } = await spaceOf(dir);
  return {
    availableBytes: pending.reduce((left, bytes) => left - bytes, availableBytes - borrowedBytes),
    reserveBytes: capacityBytes * RESERVE_SHARE,
    roomyBytes: capacityBytes * ROOMY_SHARE,
  };
}

export function isShort({ availableBytes, reserveBytes }: Room): boolean {
  return availableBytes <= reserveBytes;
}
