// Checks that a disk has room for a copy of a volume.

import type { StatsFs } from "node:fs";
import { NEARLY_FULL_PERCENT } from "./disk-full.ts";
import { SwarmError } from "./errors.ts";
import { printDecimalBytes } from "./units.ts";
import { because } from "./reason.ts";

/** For directories, metadata and what the volume gains while it is copied. */
const MARGIN = 1.05;

type Counts = Pick<StatsFs, "bavail" | "bfree" | "blocks" | "bsize">;

/** The largest copy that passes `checkSpace` and leaves the disk at most that full. */
export function roomOnDisk(disk: Counts, percent: number): number {
  return Math.floor(Math.min(bytesBefore(disk, percent), bytesBefore(disk, NEARLY_FULL_PERCENT) / MARGIN));
}

function bytesBefore({ bavail, bfree, blocks, bsize }: Counts, percent: number): number {
  const used = blocks - bfree;
  return Math.max(0, Math.floor(((used + bavail) * percent) / 100 - used) * bsize);
}

/** Throws ResourceExhausted if the copy would leave the disk nearly full, because the node then takes no new tasks. */
export function checkSpace(
  disk: Counts,
  { needBytes, what }: { readonly needBytes: number; readonly what: string },
): void {
  const roomBytes = bytesBefore(disk, NEARLY_FULL_PERCENT);
  const withMargin = Math.ceil(needBytes * MARGIN);
  if (withMargin <= roomBytes) return;
  throw new SwarmError(
    "ResourceExhausted",
    `not enough disk space for ${what}: it needs ${printDecimalBytes(withMargin)}, and only ${printDecimalBytes(roomBytes)} is left before the disk is ${NEARLY_FULL_PERCENT}% full; free some space on the node`,
    { reason: because("no-space") },
  );
}
