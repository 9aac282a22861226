// Recalls a scratch copy before it fills the file system that it shares with real data.

import { statfs } from "node:fs/promises";
import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import { ROOMY_SHARE, roomOf } from "../btrfs/history/room.ts";
import type { Pool } from "../btrfs/pool.ts";

const CHECK_MS = 20;
/** A writer continues for about this many checks until it is dead. */
const CHECKS_AHEAD = 2;

export type ReadSpace = () => Promise<{ readonly totalBytes: number; readonly freeBytes: number }>;

interface Watch {
  readonly read: ReadSpace;
  readonly clock: Clock;
  /** The error's message. */
  readonly problem: string;
}

/** Rejects with ResourceExhausted when space runs short. */
export async function watchSpace({ clock, problem, read }: Watch, signal: AbortSignal): Promise<never> {
  const first = await read();
  // On a roomy volume, the copy never costs the real data a snapshot. On a fuller one, it must still be able to start.
  const reserveBytes = Math.min(first.totalBytes * ROOMY_SHARE, first.freeBytes / 2);
  for (let { freeBytes } = first; ;) {
    await clock.sleep(CHECK_MS, signal);
    const beforeBytes = freeBytes;
    ({ freeBytes } = await read());
    const takenBytes = Math.max(0, beforeBytes - freeBytes);
    if (freeBytes - takenBytes * CHECKS_AHEAD <= reserveBytes) throw exhausted(problem);
  }
}

export function diskSpace(dir: string): ReadSpace {
  return async () => {
    const { bavail, blocks, bsize } = await statfs(dir);
    return { totalBytes: blocks * bsize, freeBytes: bavail * bsize };
  };
}

export function poolSpace(pool: Pool): ReadSpace {
  return async () => {
    const { availableBytes } = await roomOf(pool, { isSpare: false });
    return { totalBytes: pool.capacityBytes, freeBytes: availableBytes };
  };
}
