// Finds, reads and atomically writes Docker's config.json. It tolerates hand-edited files and preserves unknown keys.

import { randomBytes } from "node:crypto";
import { mkdir, readlink, realpath, rm, stat } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { causedBy, errorText, hasErrno, preconditionError } from "../../../proto/base/errors.ts";
import { isObject } from "../../../proto/base/json.ts";
import { readSmallFile } from "../../../proto/base/small-file.ts";
import { VALUES_MAX, hasTooManyValues } from "../../../proto/base/value-limit.ts";

export type Json = Readonly<Record<string, unknown>>;
export type Environment = Readonly<Record<string, string | undefined>>;

const LINKS_MAX = 40;

export function configPath(env: Environment): string {
  const dir = env["DOCKER_CONFIG"] ?? "";
  return join(dir === "" ? join(env["HOME"] || homedir(), ".docker") : dir, "config.json");
}

/**
 * Returns an empty object if the file does not exist. Throws FailedPrecondition, naming the file, if it is unreadable
 * or invalid.
 */
export async function readConfig(path: string): Promise<Json> {
  try {
    const text = await readSmallFile(path);
    return text.trim() === "" ? {} : asObject(parseConfig(text), "the content");
  } catch (error) {
    if (hasErrno(error, "ENOENT")) return {};
    throw causedBy(error, "FailedPrecondition", `cannot read ${path}`);
  }
}

/** Atomically replaces the file, or the target of a symlink. The new file is accessible only to its owner. */
export async function writeConfig(path: string, config: Json): Promise<void> {
  try {
    const target = await linkTarget(path);
    await mkdir(dirname(target), { recursive: true, mode: 0o700 });
    const draft = join(dirname(target), `.${basename(target)}.${randomBytes(6).toString("hex")}`);
    // Under sudo, the file must still belong to the user.
    const owner = process.getuid?.() === 0 ? await stat(target).catch(() => undefined) : undefined;
    try {
      const options = { sync: "data", temporary: draft, exclusive: true, owner } as const;
      await writeAtomic(target, JSON.stringify(config, null, "\t"), options);
    } finally {
      await rm(draft, { force: true });
    }
  } catch (error) {
    throw causedBy(error, "FailedPrecondition", `cannot write ${path}`);
  }
}

/**
 * Throws FailedPrecondition with the position of a syntax error. The parser's own message is dropped, because it may
 * quote a password.
 */
export function parseConfig(text: string): unknown {
  if (hasTooManyValues(text)) throw preconditionError(`it has more than ${VALUES_MAX} values`);
  try {
    return JSON.parse(text);
  } catch (error) {
    const location = / \(line \d+ column \d+\)$/.exec(errorText(error))?.[0] ?? "";
    throw preconditionError(`invalid JSON${location}`);
  }
}

/** Throws FailedPrecondition if `value` is not an object. */
export function asObject(value: unknown, what: string): Json {
  if (isObject(value)) return value;
  throw preconditionError(`${what} is not a JSON object`);
}

/** Resolves symlinks, even if the final target does not exist yet. */
async function linkTarget(path: string): Promise<string> {
  let target = resolve(path);
  for (let links = 0; links < LINKS_MAX; links += 1) {
    const real = await realpath(target).catch(unlessMissing);
    if (real !== undefined) return real;
    const next = await readlink(target).catch(() => undefined);
    if (next === undefined) return target;
    target = resolve(dirname(target), next);
  }
  throw new Error("too many symbolic links");
}
