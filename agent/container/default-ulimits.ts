// The limits of every container's processes, where its service says nothing: what the operator gives the daemon, and Docker's soft
// limit of open files. Some programs close, or make room for, every file they might have: with a million that takes them minutes.

import { readFile } from "node:fs/promises";
import type { Ulimit } from "../../proto/gen/specs.ts";

const OPEN_FILES = "nofile";
const OPEN_FILES_SOFT = 1_024;

/** `given` and the rest. A program may raise its soft limit of open files up to what this daemon may have. */
export async function defaultUlimits(given: readonly Ulimit[]): Promise<readonly Ulimit[]> {
  if (given.some(({ name }) => name === OPEN_FILES)) return given;
  const hard = openFilesHard(await readFile("/proc/self/limits", "utf8"));
  const soft = hard < 0 ? OPEN_FILES_SOFT : Math.min(OPEN_FILES_SOFT, hard);
  return [...given, { name: OPEN_FILES, soft, hard }];
}

/** From the text of /proc/PID/limits; -1: unlimited. */
export function openFilesHard(limits: string): number {
  const hard = /^Max open files +\S+ +(\d+)/m.exec(limits)?.[1];
  return hard === undefined ? -1 : Number(hard);
}
