// Recognizes and reports "disk full" errors.

import { SwarmError, errnoOf } from "./errors.ts";
import { because } from "./reason.ts";

/** The usage at which a node reports its disk as nearly full. Image garbage collection starts earlier. */
export const NEARLY_FULL_PERCENT = 90;

/** True if blocks, inodes or a quota are exhausted. */
export function isDiskFull(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno === "ENOSPC" || errno === "EDQUOT";
}

/** For `catch`, where the step may be skipped on a full disk. */
export function unlessDiskFull(error: unknown): void {
  if (!isDiskFull(error)) throw error;
}

/** Turns a "disk full" error into a message with the fix. Returns other errors unchanged. */
export function wrapDiskFullError(error: unknown, dir: string): unknown {
  if (!isDiskFull(error)) return error;
  return new SwarmError(
    "ResourceExhausted",
    `no space left on the device that holds ${dir}: free some space, or remove images with "tsswarm image rm", and try again`,
    { cause: error, reason: because("no-space") },
  );
}

/** A file system counts as nearly full until its usage drops below this, which prevents flapping. */
const RECOVERED_PERCENT = 85;

/** From statfs(2). */
export type DiskCounts = Readonly<Record<"bavail" | "bfree" | "blocks" | "ffree" | "files", number>>;

/** Considers both space and inodes. */
export function isNearlyFull({ bavail, bfree, blocks, ffree, files }: DiskCounts, wasNearlyFull: boolean): boolean {
  // Computes space as df does. A file system without an inode limit reports 0 of 0.
  const space = (100 * (blocks - bfree)) / Math.max(1, blocks - bfree + bavail);
  const usedPercent = Math.max(space, (100 * (files - ffree)) / Math.max(1, files));
  return usedPercent >= (wasNearlyFull ? RECOVERED_PERCENT : NEARLY_FULL_PERCENT);
}
