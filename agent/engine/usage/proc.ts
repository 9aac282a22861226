// What /proc tells of a process that may end at any moment.

import { createReadStream } from "node:fs";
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
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
    throw error;
  }
}
