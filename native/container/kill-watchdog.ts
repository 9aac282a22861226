// Starts a process that kills a container if the daemon dies, for a container that must not run unsupervised.

import { spawn } from "node:child_process";
import { once } from "node:events";

export interface KillWatchdog {
  /** Ends it. It kills the container unless that has exited. */
  readonly end: (state: { readonly hasExited: boolean }) => void;
}

/** `pid` is the container's first process, whose death ends its PID namespace. */
export async function startKillWatchdog(pid: number): Promise<KillWatchdog> {
  const args = ["-c", 'read -r line || kill -KILL "$1"', "tsswarm-watchdog", String(pid)];
  const child = spawn("/bin/sh", args, { env: {}, stdio: ["pipe", "ignore", "ignore"], detached: true });
  // If something else has killed it, there is nothing left to end.
  child.stdin.on("error", () => undefined);
  await once(child, "spawn");
  return { end: ({ hasExited }) => void child.stdin.end(hasExited ? "\n" : "") };
}
