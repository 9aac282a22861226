// What /proc tells of a process that may end at any moment.

import { createReadStream, readFileSync } from "node:fs";
import { text } from "node:stream/consumers";

/** USER_HZ is 100 on every architecture of ours. */
export const TICK_MS = 10;
/** A command line may have megabytes. */
const BYTES_MAX = 128 * 1024;

/** Empty when the process is gone. */
export async function procFile(pid: number, name: string): Promise<string> {
  try {
    return await text(createReadStream(`/proc/${pid}/${name}`, { end: BYTES_MAX - 1, highWaterMark: 8192 }));
  } catch (error) {
    return emptyIfGone(error);
  }
}

/** Of its network namespace. Unlike a command line, this never waits for the process. */
export function netDevices(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/net/dev`, "utf8");
  } catch (error) {
    return emptyIfGone(error);
  }
}

function emptyIfGone(error: unknown): string {
  if (["ENOENT", "ESRCH", "ENXIO"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
  throw error;
}
