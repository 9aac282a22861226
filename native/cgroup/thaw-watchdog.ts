// Starts a process that thaws cgroups if the daemon dies or hangs while they are frozen.

import { spawn } from "node:child_process";

import { SwarmError } from "../../proto/base/errors.ts";
import { defaultVolumePath } from "../binaries.ts";
import type { ThawControl } from "./types.ts";

export interface ThawWatchdog {
  /** Ends it. It thaws the cgroups unless the caller has. */
  readonly end: (state: { readonly isThawed: boolean }) => void;
}

/** Resolves once the cgroups may be frozen. */
export function startThawWatchdog(controls: readonly ThawControl[], timeoutMs: number): Promise<ThawWatchdog> {
  const args = ["thaw", String(timeoutMs), ...controls.flatMap(({ file, text }) => [file, text])];
  const child = spawn(defaultVolumePath(), args, { env: {}, stdio: ["pipe", "pipe", "ignore"], detached: true });
  return new Promise((resolve, reject) => {
    const fail = (cause: unknown): void =>
      reject(new SwarmError("Unavailable", `cannot start ${defaultVolumePath()} to guard a pause`, { cause }));
    child.on("error", fail).on("exit", fail);
    child.stdin.on("error", fail);
    child.stdout.once("data", () => resolve({ end: ({ isThawed }) => void child.stdin.end(isThawed ? "\n" : "") }));
  });
}
