// Reads how much CPU time a process has used.

import { readFileSync } from "node:fs";

const MS_PER_TICK = 10;

export function cpuMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").replace(/.*\) /, "").split(" ");
  return (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK;
}
