// Detects whether a program is installed on this host, without running it.

import { existsSync } from "node:fs";
import { delimiter, resolve } from "node:path";

/** Searched in addition to PATH, which is short under sudo and in services. */
const DIRECTORIES = ["/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin", "/snap/docker/current/bin"];

type Environment = Readonly<Record<string, string | undefined>>;

export function isInstalled(program: string, env: Environment): boolean {
  return findInstalled(program, env) !== undefined;
}

/** Returns the program's absolute path. */
export function findInstalled(program: string, env: Environment): string | undefined {
  const path = (env["PATH"] ?? "").split(delimiter).filter((dir) => dir !== "");
  return [...path, ...DIRECTORIES].map((dir) => resolve(dir, program)).find((file) => existsSync(file));
}
