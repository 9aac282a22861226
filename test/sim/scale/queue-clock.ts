// Reads from Linux how long this thread has waited for a CPU, which is the time that other processes add to a
// measurement.

import { openSync, readSync } from "node:fs";
import { NS_PER_MS } from "../../../proto/base/units.ts";

/** The clock returns milliseconds since the thread started, or always 0 if the kernel does not count them. */
export function queueClock(): () => number {
  const file = opened("/proc/thread-self/schedstat");
  if (file === undefined) return () => 0;
  const buffer = Buffer.alloc(128);
  return () => {
    const length = readSync(file, buffer, 0, buffer.length, 0);
    return Number(buffer.toString("latin1", 0, length).split(" ")[1]) / NS_PER_MS;
  };
}

function opened(path: string): number | undefined {
  try {
    return openSync(path, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
