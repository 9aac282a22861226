// Reads /proc files of a process that may exit at any time.

import { createReadStream, readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { hasErrno } from "../../../proto/base/errors.ts";

/** USER_HZ is 100 on all supported architectures. */
export const TICK_MS = 10;
/** A command line can be megabytes long. */
const BYTES_MAX = 128 * 1024;

/** Returns an empty string if the process is gone. */
export async function procFile(pid: number, name: string): Promise<string> {
  try {
    return await text(createReadStream(`/proc/${pid}/${name}`, { end: BYTES_MAX - 1, highWaterMark: 8192 }));
  } catch (error) {
    return emptyIfGone(error);
  }
}

/**
 * Reads the interface counters of the process's network namespace. Unlike reading a command line, this never blocks on
 * the process.
 */
export function netDevices(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/net/dev`, "utf8");
  } catch (error) {
    return emptyIfGone(error);
  }
}

function emptyIfGone(error: unknown): string {
  if (hasErrno(error, "ENOENT", "ESRCH", "ENXIO")) return "";
  throw error;
}
