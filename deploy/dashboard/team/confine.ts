// Limits what the process that serves a manager's dashboard can do to its host.

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { Worker } from "node:worker_threads";

const NOBODY = 65_534;
const NICE = 5;
const OOM_SCORE_ADJUST = 500;

const WATCH_PARENT = `const parent = process.ppid;
setInterval(() => process.ppid === parent || process.kill(process.pid, "SIGKILL"), 250);`;

/** Under CPU or memory pressure, the daemon comes first. This process would otherwise inherit its protection. */
export function yieldToDaemon(): void {
  writeFileSync("/proc/self/oom_score_adj", String(OOM_SCORE_ADJUST));
  setPriority(Math.max(NICE, getPriority()));
}

/** Uses a worker thread, because a busy main thread would hold the port that the next daemon needs. */
export async function exitWithParent(): Promise<void> {
  await once(new Worker(WATCH_PARENT, { eval: true, execArgv: [] }), "online");
}

/** Afterwards, the state directory and the daemon's sockets are out of reach. Files must already be loaded. */
export function dropRoot(): void {
  if (process.getuid?.() !== 0) return;
  process.setgroups?.([]);
  process.setgid?.(NOBODY);
  process.setuid?.(NOBODY);
}
