// What to say when the disk is full.

import { isSwarmError, SwarmError } from "./errors.ts";

/** No block or no inode is free, or a quota is used up. */
export function isDiskFull(error: unknown): boolean {
  const errno = isSwarmError(error) ? error.details["errno"] : (error as NodeJS.ErrnoException).code;
  return errno === "ENOSPC" || errno === "EDQUOT";
}

/** A full disk as a sentence with its fix; any other error as it is. */
export function diskError(error: unknown, dir: string): unknown {
  if (!isDiskFull(error)) return error;
  return new SwarmError(
    "ResourceExhausted",
    `No space is left on the device that holds ${dir}; free some, or remove images with "tsswarm image rm", and try again.`,
    { cause: error },
  );
}
