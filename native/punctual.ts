// Keeps a small process on time on an overloaded host.

import { readFileSync, writeFile } from "node:fs";
import { libc } from "./ffi.ts";

/** Pages stay in memory once they have been used. */
const MLOCK_ONFAULT = 1;
/** The read-only mappings of files. The heap must stay unlocked, because V8 aborts if it cannot discard a page. */
const CODE_MAPPING = /^([\da-f]+)-([\da-f]+) r-.. .* \//gm;

/** Inside a container each step may be denied, and the process then competes like any other. */
export function stayPunctual(): void {
  const mlock2 = libc<(start: bigint, bytes: bigint, flags: number) => number>(
    "int mlock2(uintptr_t start, size_t bytes, unsigned int flags)",
  );
  for (const [, first, end] of readFileSync("/proc/self/maps", "utf8").matchAll(CODE_MAPPING)) {
    const start = BigInt(`0x${first}`);
    mlock2(start, BigInt(`0x${end}`) - start, MLOCK_ONFAULT);
  }
  raisePriority(process.pid);
  writeFile("/proc/self/oom_score_adj", "-1000", () => undefined);
}

/** The process's later children inherit it. It may be denied too. */
export function raisePriority(pid: number): void {
  libc<(which: number, who: number, nice: number) => number>("int setpriority(int which, int who, int nice)")(
    0,
    pid,
    -20,
  );
}
