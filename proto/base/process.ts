// Inspects and signals other processes, which may exit at any time.

import { readFileSync } from "node:fs";
import { hasErrno } from "./errors.ts";

/** Reads a file in /proc/PID. Empty if the process has exited. */
export function readProcessFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "utf8");
  } catch (error) {
    if (hasErrno(error, "ENOENT", "ESRCH")) return "";
    throw error;
  }
}

/** Does nothing if the process has just exited. */
export function signalProcess(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if (!hasErrno(error, "ESRCH")) throw error;
  }
}
