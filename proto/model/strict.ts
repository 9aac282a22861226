// The strict checks. Each turns something that is allowed by default, for compatibility, into an error or a safer
// behavior. docs/reference/strict.md lists them, and a test compares it with this table.

import { type SwarmError, invalid, preconditionError } from "../base/errors.ts";

/** Holds the checks that the CLI applies, in the format of `--strict`. */
export const STRICT_VARIABLE = "TSSWARM_STRICT";

/** What each check does when it is on. */
export const STRICT_CHECKS = {
  "build-local-addresses": "Stops builds from fetching loopback and link-local addresses without --allow network.host",
  "build-privileges": "Rejects the privileged builds of a Compose file without --allow",
  "build-redirects": "Stops builds from following a redirect from https to http",
  "compose-paths": "Rejects Compose files that read outside their directory without --allow",
  "exec-arguments": "Omits the arguments of exec commands from events",
  "git-token": "Sends a build's git token only over https, and only to the server that it is for",
  "link-local": "Blocks traffic from containers to link-local addresses, such as a cloud's metadata service",
  "pids-limit": "Limits the processes of containers that set no limit",
  "redis-log-tails": "Sends the end of a task's log to Redis only with the redis log driver",
  "redis-worker-url": "Rejects a Redis setting that gives workers the managers' password",
  "registry-tls": "Stops registries from referring to servers with invalid certificates or at the node's own addresses",
} as const;

export type StrictCheck = keyof typeof STRICT_CHECKS;

/** The checks that are on. */
export type Strict = ReadonlySet<StrictCheck>;

export const NOT_STRICT: Strict = new Set();

const NAMES = (Object.keys(STRICT_CHECKS) as StrictCheck[]).sort();

/** Checks that have become the default. A daemon whose settings name one must still start. */
const ALWAYS_ON: readonly string[] = ["backup-encryption"];

/** The checks that only the CLI applies. */
const CLI_CHECKS: readonly StrictCheck[] = ["build-privileges", "compose-paths"];

/** Each text is a comma-separated list of checks, or "all". The result is sorted. Throws InvalidArgument. */
export function parseStrict(texts: readonly string[]): Strict {
  const names = texts.flatMap((text) => text.split(",")).map((name) => name.trim());
  const unknown = names.find(
    (name) => !["", "all", ...ALWAYS_ON].includes(name) && !Object.hasOwn(STRICT_CHECKS, name),
  );
  if (unknown !== undefined)
    throw invalid(`invalid strict check ${JSON.stringify(unknown)}: use "all" or any of ${NAMES.join(", ")}`);
  return new Set(NAMES.filter((name) => names.includes(name) || names.includes("all")));
}

/** Like `parseStrict`, but "all" leaves out the CLI's checks, and naming one is an error. */
export function parseDaemonStrict(texts: readonly string[]): Strict {
  const named = parseStrict(texts.flatMap((text) => text.split(",")).filter((name) => name.trim() !== "all"));
  const foreign = CLI_CHECKS.find((name) => named.has(name));
  if (foreign !== undefined)
    throw invalid(`the strict check "${foreign}" belongs to the CLI: set it in ${STRICT_VARIABLE} where the CLI runs`);
  return new Set([...parseStrict(texts)].filter((name) => !CLI_CHECKS.includes(name)));
}

/** The error for something that a check rejects. `problem` names the thing and the fix. */
export function strictError(check: StrictCheck, problem: string): SwarmError {
  return preconditionError(`${problem} (strict check "${check}")`);
}
