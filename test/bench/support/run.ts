// Runs a program to completion and times it.

import { spawn } from "node:child_process";
import { systemClock } from "../../../proto/base/clock.ts";

/** Returns the elapsed milliseconds. Throws with the program's output if it fails. */
export async function run(
  [program = "", ...words]: readonly string[],
  { env }: { readonly env: NodeJS.ProcessEnv },
  signal: AbortSignal,
): Promise<number> {
  const startedMs = systemClock.monotonicMs();
  const child = spawn(program, words, { env, signal, stdio: ["ignore", "ignore", "pipe"] });
  const said: Buffer[] = [];
  child.stderr.on("data", (piece: Buffer) => said.push(piece));
  const code = await new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  if (code !== 0) throw new Error(`${program} ${words.join(" ")} failed: ${Buffer.concat(said).toString()}`);
  return systemClock.monotonicMs() - startedMs;
}
