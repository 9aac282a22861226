// Checks that a disk has room for a copy of a volume.

import type { StatsFs } from "node:fs";
import { NEARLY_FULL_PERCENT } from "./disk-full.ts";
import { SwarmError } from "./errors.ts";
import { printDecimalBytes } from "./units.ts";
import { because } from "./reason.ts";

/** For directories, metadata and what the volume gains while it is copied. */
const MARGIN = 1.05;

/** Throws ResourceExhausted if the copy would leave the disk nearly full, because the node then takes no new tasks. */
export function checkSpace(
  { bavail, bfree, blocks, bsize }: Pick<StatsFs, "bavail" | "bfree" | "blocks" | "bsize">,
  { needBytes, what }: { readonly needBytes: number; readonly what: string },
): void {
  const used = blocks - bfree;
  const roomBytes = Math.max(0, Math.floor(((used + bavail) * NEARLY_FULL_PERCENT) / 100 - used) * bsize);
  const withMargin = Math.ceil(needBytes * MARGIN);
  if (withMargin <= roomBytes) return;
  throw new SwarmError(
    "ResourceExhausted",
    `not enough disk space for ${what}: it needs ${printDecimalBytes(withMargin)}, and only ${printDecimalBytes(roomBytes)} is left before the disk is ${NEARLY_FULL_PERCENT}% full; free some space on the node`,
    { reason: because("no-space") },
  );
}
