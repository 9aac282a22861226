// Keeps what the command reads out of a core file, should it crash.

import { existsSync, writeFileSync } from "node:fs";

const FILTER = "/proc/self/coredump_filter";

/** Before a secret is read. Not for every verb: programs that the command starts inherit it. */
export function keepOutOfCoreFiles(): void {
  if (existsSync(FILTER)) writeFileSync(FILTER, "0");
}
