// Starts, finds and signals tsswarm-supervisor. See native/supervisor/main.c for its files and signals.

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { SwarmError, errorText } from "../proto/base/errors.ts";
import { signalProcess } from "../proto/base/process.ts";
import { defaultSupervisorPath } from "./binaries.ts";
import { lockFile } from "./file-lock.ts";

const PID_FILE = "supervisor.pid";
const START_MS_MAX = 20_000;
const SIGNALS = { retry: "SIGHUP", stop: "SIGTERM", kill: "SIGINT" } as const;

export async function startSupervisor(directory: string, command: readonly string[]): Promise<void> {
  // The daemon's environment may hold credentials, and systemd's variables are not meant for the program.
  const options = { cwd: directory, env: { PATH: "/usr/bin:/bin" }, timeout: START_MS_MAX };
  await promisify(execFile)(defaultSupervisorPath(), command, options).catch((error: unknown) => {
    throw new SwarmError("Internal", `cannot start tsswarm-supervisor: ${errorText(error).trim()}`, { cause: error });
  });
}

/** Returns 0 while it is starting, and undefined if there is none. Its lock shows that the PID has not been reused. */
export function supervisorPid(directory: string): number | undefined {
  const path = join(directory, PID_FILE);
  if (!existsSync(path)) return undefined;
  const lock = lockFile(path);
  if ("heldBy" in lock) return lock.heldBy === process.pid ? 0 : lock.heldBy;
  lock.release();
  return undefined;
}

/** Returns false if there is no supervisor. */
export function signalSupervisor(directory: string, request: keyof typeof SIGNALS): boolean {
  const pid = supervisorPid(directory);
  if (pid !== undefined && pid > 0) signalProcess(pid, SIGNALS[request]);
  return pid !== undefined;
}
