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

/** Turns a "disk full" error into a message with the fix. Returns other errors unchanged. */
export function wrapDiskFullError(error: unknown, dir: string): unknown {
  if (!isDiskFull(error)) return error;
  return new SwarmError(
    "ResourceExhausted",
    `no space left on the device that holds ${dir}: free some space, or remove images with "tsswarm image rm", and try again`,
    { cause: error, reason: because("no-space") },
  );
}
