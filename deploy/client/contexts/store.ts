// The user's saved contexts: one file each, readable only by the user and replaced atomically.

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { causedBy, invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { readBounded } from "../small-files.ts";
import { type StoredContext, parseContext } from "./parse.ts";
import { DEFAULT_CONTEXT, type Env, configDir, currentContextPath, localHost } from "./selection.ts";

const NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.+-]{0,127}$/;
const SUFFIX = ".json";

/** Includes the default context, and is sorted. */
export async function contextNames(env: Env): Promise<readonly string[]> {
  const dir = configDir(env) === undefined ? undefined : contextsDir(env);
  const files = dir !== undefined && existsSync(dir) ? await readdir(dir) : [];
  const names = files.filter((file) => file.endsWith(SUFFIX)).map((file) => file.slice(0, -SUFFIX.length));
  return [...new Set([DEFAULT_CONTEXT, ...names.filter((name) => NAME.test(name))])].sort();
}

export function hasContext(env: Env, name: string): boolean {
  return existsSync(contextPath(env, name));
}

/** Throws NotFound or InvalidArgument. */
export function readContext(env: Env, name: string): StoredContext {
  if (name === DEFAULT_CONTEXT)
    return { version: 1, endpoints: [localHost(env)], description: "The daemon on this host" };
  if (!hasContext(env, name)) throw notFound(`context "${name}" does not exist: see "tsswarm context ls"`);
  const path = contextPath(env, name);
  return parseContext(readBounded(path), path);
}

export function writeContext(env: Env, name: string, context: StoredContext): Promise<void> {
  return writePrivate(contextPath(env, name), contextText(context));
}

export function contextText(context: StoredContext): string {
  return `${JSON.stringify(context, undefined, 2)}\n`;
}

export function removeContext(env: Env, name: string): Promise<void> {
  return rm(contextPath(env, name), { force: true });
}

export async function useContext(env: Env, name: string): Promise<void> {
  const path = currentContextPath(requireConfigDir(env));
  await (name === DEFAULT_CONTEXT ? rm(path, { force: true }) : writePrivate(path, `${name}\n`));
}

/** Throws InvalidArgument for a name that cannot be saved. */
export function contextPath(env: Env, name: string): string {
  if (name === DEFAULT_CONTEXT) throw invalid(`"${name}" is a reserved context name`);
  if (!NAME.test(name))
    throw invalid(`context name "${name}" is invalid, names are validated against regexp "${NAME.source}"`);
  return join(contextsDir(env), name + SUFFIX);
}

function contextsDir(env: Env): string {
  return join(requireConfigDir(env), "contexts");
}

function requireConfigDir(env: Env): string {
  const dir = configDir(env);
  if (dir !== undefined) return dir;
  throw preconditionError("there is no directory for contexts: set HOME or TSSWARM_CONFIG_DIR");
}

async function writePrivate(path: string, text: string): Promise<void> {
  const temporary = `${path}.${randomBytes(6).toString("hex")}.tmp`;
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    // Windows cannot sync a directory.
    await writeAtomic(path, text, { sync: "data", temporary, exclusive: true });
  } catch (error) {
    if (existsSync(temporary)) await rm(temporary);
    throw causedBy(error, "FailedPrecondition", `cannot write ${path}`);
  }
}
