// The error message for a failed container: Docker's wording, plus the out-of-memory and signal details that Docker
// omits.

import { signalName } from "../../proto/base/signals.ts";
import type { ContainerStatus } from "../../proto/gen/objects.ts";
import type { Resources } from "../../proto/gen/specs.ts";

/** Returns an empty string for exit code 0. */
export function exitError(container: ContainerStatus | undefined, limits: Resources): string {
  const code = container?.exitCode ?? 0;
  const signal = container?.signal ?? 0;
  if (code === 0 && signal === 0) return "";
  const text = `task: non-zero exit (${code})`;
  if (container?.oomKilled === true) return `${text}: out of memory${limitText(limits.memoryBytes)}`;
  if (signal !== 0) return `${text}: killed by signal ${signal}${nameText(signal)}`;
  return text;
}

/** Adds to a task's error, which may be empty, that it hit its process limit. */
export function withPidsLimit(error: string, limit: number | undefined): string {
  if (limit === undefined) return error;
  const text = `it reached its limit of ${limit} processes and threads: raise it with --limit-pids, or deploy.resources.limits.pids in a stack file`;
  return error === "" ? text : `${error}; ${text}`;
}

function limitText(memoryBytes: number): string {
  return memoryBytes === 0 ? "" : ` (its limit is ${Math.floor(memoryBytes / 1_048_576)} MiB)`;
}

function nameText(signal: number): string {
  const name = signalName(signal);
  return name === undefined ? "" : ` (${name})`;
}
