// Keeps secrets out of a core dump if the CLI crashes.

import { existsSync, writeFileSync } from "node:fs";

const FILTER = "/proc/self/coredump_filter";

/** Call it before reading a secret. It is not the default, because child processes inherit the setting. */
export function keepOutOfCoreFiles(): void {
  if (existsSync(FILTER)) writeFileSync(FILTER, "0");
}
