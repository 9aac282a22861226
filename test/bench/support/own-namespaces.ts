// Runs a benchmark's program in new network and mount namespaces. The program prints its rows as JSON.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { terminateOnAbort } from "../../cluster/support/program.ts";
import { interruptible } from "./interrupt.ts";
import type { BenchRow } from "./row.ts";

/** `program` is a file in this directory. */
export async function inOwnNamespaces(
  program: string,
  signal: AbortSignal,
  args: readonly string[] = [],
): Promise<readonly BenchRow[]> {
  const child = spawn("unshare", ["-n", "-m", process.execPath, join(import.meta.dirname, program), ...args], {
    stdio: ["ignore", "pipe", "inherit"],
    // Keeps Ctrl-C from the processes that the program needs for its cleanup.
    detached: true,
  });
  terminateOnAbort(child, signal);
  let output = "";
  child.stdout.on("data", (data: Buffer) => (output += data.toString()));
  const [code] = (await once(child, "close")) as [number | null];
  if (code !== 0) throw new Error(`${program} ended with ${code ?? "a signal"}: ${output}`);
  return JSON.parse(output) as readonly BenchRow[];
}

/** The program's side: measures in a temporary directory, prints the rows and exits. */
export async function printRows(
  measure: (dir: string, signal: AbortSignal) => Promise<readonly BenchRow[]>,
): Promise<never> {
  await interruptible(async (signal) => {
    const dir = mkdtempSync(join(tmpdir(), "tsswarm-bench-"));
    try {
      process.stdout.write(JSON.stringify(await measure(dir, signal)));
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  });
  process.exit(0);
}
