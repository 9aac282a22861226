// Keeps a small process on time on an overloaded host.

import { writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { libc } from "./ffi.ts";

/** MCL_CURRENT and MCL_ONFAULT: pages stay in memory once they have been used. */
const LOCK_USED_PAGES = 1 | 4;

export function stayPunctual(): void {
  libc<(flags: number) => number>("int mlockall(int flags)")(LOCK_USED_PAGES);
  for (const step of [() => setPriority(-20), () => writeFileSync("/proc/self/oom_score_adj", "-1000")])
    try {
      step();
    } catch {
      // Inside a container they may be denied, and the process then competes like any other.
    }
}
