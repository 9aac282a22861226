// Finds the HAProxy binary and checks that it can serve routes.

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { type SwarmError, errorText, preconditionError } from "../proto/base/errors.ts";
import { HOST_ARCHITECTURE } from "../proto/base/host-architecture.ts";
import { findInstalled } from "../proto/base/installed.ts";

/** The same from the sources and from the bundle. */
const ROOT = join(import.meta.dirname, "..");
/** Where the packages and deploy/setup.mjs put it. */
const BUNDLED = ["haproxy/haproxy", `node_modules/.cache/tsswarm/haproxy-${HOST_ARCHITECTURE}/haproxy`];
const VERSION = /^HA-?Proxy version (\d+\.\d\S*)/m;
const FEATURES = ["OPENSSL", "LUA"];
const CHECK_MS_MAX = 20_000;
const FIX = "install HAProxy 3.0 to 3.2 with OpenSSL and Lua, and select it with tsswarmd --haproxy PATH";

export interface HaproxyProgram {
  readonly path: string;
  readonly version: string;
  /** Why this is not the selected binary. */
  readonly warning?: string;
}

/** Returns the binaries that may be used: `path` and the bundled HAProxy, or without either the host's. */
export function locateHaproxy(path: string | undefined): string[] {
  const bundled = BUNDLED.map((name) => join(ROOT, name)).find((file) => existsSync(file));
  const first = path ?? bundled ?? findInstalled("haproxy", process.env);
  return [...new Set([first, bundled])].filter((file) => file !== undefined);
}

/** Versions before 3.0 cannot be kept from making clients repeat a POST. */
export function isHaproxyTooOld(version: string): boolean {
  return Number.parseInt(version, 10) < 3;
}

/** Locates HAProxy. Throws FailedPrecondition if it is missing or unsuitable. */
export async function findHaproxy(path: string | undefined, signal: AbortSignal): Promise<HaproxyProgram> {
  const [found, bundled] = locateHaproxy(path);
  if (found === undefined) throw preconditionError(`HAProxy is not installed; ${FIX}`);
  if (!existsSync(found)) throw unusable(found, "it does not exist");
  const { stdout } = await promisify(execFile)(found, ["-vv"], { signal, timeout: CHECK_MS_MAX }).catch(
    (error: unknown) => {
      signal.throwIfAborted();
      throw unusable(found, errorText(error).trim().split("\n").at(-1) ?? "");
    },
  );
  const [, version = ""] = VERSION.exec(stdout) ?? [];
  // An earlier release accepted this selection, and an upgrade must not end the node's routes.
  if (isHaproxyTooOld(version) && bundled !== undefined) {
    const warning = `using the bundled HAProxy, because version ${version} at ${found} is too old; ${FIX}`;
    return { ...(await findHaproxy(bundled, signal)), warning };
  }
  return checkBuild({ path: found, description: stdout });
}

/** `description` is the output of `haproxy -vv`. */
export function checkBuild({ description, path }: Readonly<Record<"path" | "description", string>>): HaproxyProgram {
  const [, version] = VERSION.exec(description) ?? [];
  if (version === undefined) throw unusable(path, "it does not report an HAProxy version");
  if (isHaproxyTooOld(version)) throw unusable(path, `version ${version} is too old`);
  const words = new Set(description.split(/\s+/));
  const missing = FEATURES.filter((name) => !words.has(`+${name}`));
  if (missing.length > 0) throw unusable(path, `it was built without ${missing.join(" and ")}`);
  return { path, version };
}

function unusable(path: string, reason: string): SwarmError {
  return preconditionError(`cannot use ${path} as HAProxy: ${reason}; ${FIX}`);
}
