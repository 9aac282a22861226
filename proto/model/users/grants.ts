// Grants: exceptions that an admin makes for a deployer, written as "kind=value". A value that ends in "*" matches any
// text with that prefix.

import { capabilityName } from "../../base/capabilities.ts";
import { SwarmError } from "../../base/errors.ts";
import { cleanPath } from "../../base/path.ts";
import { denied } from "./permissions.ts";
import type { NormalizedUser } from "./user.ts";

export const GRANT_KINDS = [
  "port",
  "network",
  "volume",
  "secret",
  "config",
  "bind",
  "capability",
  "image",
  "build",
  "login",
] as const;

export type GrantKind = (typeof GRANT_KINDS)[number];

/** What a request needs. A port is "80" or "53/udp". */
export interface Grant {
  readonly kind: GrantKind;
  readonly value: string;
}

export function isGranted({ spec }: NormalizedUser, { kind, value }: Grant): boolean {
  return spec.allow.some((text) => {
    if (!text.startsWith(`${kind}=`)) return false;
    const pattern = text.slice(kind.length + 1);
    if (kind === "port" && pattern !== "*") return isInPortRange(value, pattern);
    return pattern.endsWith("*") ? value.startsWith(pattern.slice(0, -1)) : value === pattern;
  });
}

/** Throws PermissionDenied naming every missing grant. `action` continues "may not ...". */
export function requireGrant(user: NormalizedUser, action: string, ...grants: readonly Grant[]): void {
  const missing = grants.filter((grant) => !isGranted(user, grant)).map(({ kind, value }) => `${kind}=${value}`);
  if (missing.length === 0) return;
  const fix = `tsswarm user update ${missing.map((text) => `--allow-add ${text} `).join("")}${user.spec.name}`;
  throw denied(user, `may not ${action} without the grant ${missing.join(", ")}; an admin can add it with \`${fix}\``);
}

const PORTS = /^(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/;

const GRANT_LENGTH_MAX = 300;

/** Returns the form in which a grant is stored and compared. Throws InvalidArgument. */
export function normalizeGrant(text: string): string {
  const invalid = (reason: string): SwarmError =>
    new SwarmError("InvalidArgument", `invalid grant ${JSON.stringify(text.slice(0, 80))}: ${reason}`);
  const kind = GRANT_KINDS.find((each) => text.startsWith(`${each}=`));
  if (kind === undefined) throw invalid(`expected KIND=VALUE, where KIND is one of ${GRANT_KINDS.join(", ")}`);
  const value = text.slice(kind.length + 1);
  if (text.length > GRANT_LENGTH_MAX) throw invalid(`it must be at most ${GRANT_LENGTH_MAX} characters`);
  if (value === "*") return text;
  if (!/^[^\s\p{C},*]+\*?$/u.test(value))
    throw invalid('expected one value without whitespace or commas, with "*" only at its end');
  if (kind === "port") {
    const [, first, last = first, protocol = "tcp"] = PORTS.exec(value) ?? [];
    const [from, to] = [Number(first), Number(last)];
    if (!(from >= 1 && from <= to && to <= 65_535))
      throw invalid("expected a port or range from 1 to 65535, such as 80, 8000-8099 or 53/udp");
    return `port=${from}${to === from ? "" : `-${to}`}${protocol === "tcp" ? "" : `/${protocol}`}`;
  }
  if (kind === "capability") {
    const name = capabilityName(value);
    if (name === null) throw invalid("unknown capability");
    return `capability=${name}`;
  }
  if (kind !== "bind") return text;
  if (!value.startsWith("/")) throw invalid("the path must be absolute");
  return `bind=${cleanPath(value)}`;
}

function isInPortRange(value: string, range: string): boolean {
  const [, port, end = port, protocol = "tcp"] = PORTS.exec(value) ?? [];
  const [, first, last = first, granted = "tcp"] = PORTS.exec(range) ?? [];
  return protocol === granted && Number(port) >= Number(first) && Number(end) <= Number(last);
}
