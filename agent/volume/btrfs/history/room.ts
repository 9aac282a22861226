// Measures how much room a volume has for snapshots. It needs no btrfs quotas, and runs no program.

import { readFile } from "node:fs/promises";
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

/** More than the share at which a volume counts as nearly full, so snapshots never raise that alert. */
const RESERVE_SHARE = 0.15;
export const ROOMY_SHARE = 0.35;
/** Data that is still in the page cache, or not yet committed. statfs(2) counts neither. */
const PENDING_COUNTERS = ["bytes_may_use", "bytes_reserved"];

/** A spare copy must be able to return the room that a transfer has borrowed, so its history may not use that. */
export async function roomOf(pool: Pool, { isSpare }: { readonly isSpare: boolean }): Promise<Room> {
  const { capacityBytes, dir, lentBytes, sysfs } = pool;
  const read = async (name: string): Promise<number> =>
    Number(await readFile(join(sysfs, "allocation", "data", name), "utf8"));
  const pending = await Promise.all(PENDING_COUNTERS.map(read));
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
