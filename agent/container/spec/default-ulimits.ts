// Default ulimits for containers: the operator's, plus Docker's soft limit on open files. Some programs close or
// allocate for every possible file descriptor, which takes minutes with a limit of a million.

import { readFile } from "node:fs/promises";
import type { Ulimit } from "../../../proto/gen/specs.ts";

const OPEN_FILES = "nofile";
const OPEN_FILES_SOFT = 1_024;

/**
 * Adds the open files limit unless `given` has one. A process may raise its soft limit up to the daemon's hard limit.
 */
export async function defaultUlimits(given: readonly Ulimit[]): Promise<readonly Ulimit[]> {
  if (given.some(({ name }) => name === OPEN_FILES)) return given;
  const hard = openFilesHard(await readFile("/proc/self/limits", "utf8"));
  const soft = hard < 0 ? OPEN_FILES_SOFT : Math.min(OPEN_FILES_SOFT, hard);
  return [...given, { name: OPEN_FILES, soft, hard }];
}

/** Parses the contents of /proc/PID/limits. Returns -1 for unlimited. */
export function openFilesHard(limits: string): number {
  const hard = /^Max open files +\S+ +(\d+)/m.exec(limits)?.[1];
  return hard === undefined ? -1 : Number(hard);
}
