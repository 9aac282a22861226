// Starts a program that gets only the CPU time that other processes leave.

import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";

const LOWEST = "19";

/**
 * With autogroups, the kernel divides CPU time between sessions before it applies niceness, so the program gets its own
 * session with the same niceness. Ctrl-C does not reach that session, so the program is killed when this process exits.
 */
export function spawnAtLowestPriority(program: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const wrapped = ["--pdeathsig", "KILL", "nice", "-n", LOWEST, program, ...args];
  const child = spawn("setpriv", wrapped, { ...options, detached: true });
  const autogroup = `/proc/${child.pid ?? 0}/autogroup`;
  if (existsSync(autogroup)) writeFileSync(autogroup, LOWEST);
  return child;
}
