// Grants: exceptions that an admin makes for a deployer, written as "kind=value". A value that ends in "*" matches any
// text with that prefix. Hosts have the wildcards and paths of routes instead.

import { wildcardOf } from "../routes/hosts.ts";
import { denied } from "./permissions.ts";
import type { NormalizedUser } from "./user.ts";

export const GRANT_KINDS = [
  "port",
  "bypass-firewall",
  "host",
  "network",
  "volume",
  "secret",
  "config",
  "bind",
  "capability",
  "metadata",
  "pids",
  "image",
  "images-from",
  "build",
  "login",
  "http",
  "service",
  "env-from",
  "data-from",
  "unscrubbed-data-from",
] as const;

export type GrantKind = (typeof GRANT_KINDS)[number];

/** What a request needs. A port is "80" or "53/udp", and a host may have a path. */
export interface Grant {
  readonly kind: GrantKind;
  readonly value: string;
}

export function isGranted({ spec }: NormalizedUser, { kind, value }: Grant): boolean {
  return spec.allow.some((text) => {
    if (!text.startsWith(`${kind}=`)) return false;
    const pattern = text.slice(kind.length + 1);
    if (pattern === "*") return true;
    if (kind === "port" || kind === "bypass-firewall") return isInPortRange(value, pattern);
    if (kind === "pids") return pattern === "-1" || (value !== "-1" && Number(value) <= Number(pattern));
    if (kind === "host") return isInSite(value, pattern);
    // "shop-*" must not name every registry whose host begins that way.
    if ((kind === "image" || kind === "build") && value.includes("/") && !pattern.includes("/")) return false;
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

/** Captures the first port, the last port and the protocol. */
export const PORTS: RegExp = /^(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/;

/** A wildcard covers one label and itself, and a path covers the paths below it. */
function isInSite(value: string, site: string): boolean {
  const [host = ""] = value.split("/", 1);
  const path = value.slice(host.length);
  return [host, wildcardOf(host)].some((name) => `${name}${path}/`.startsWith(`${site}/`));
}

function isInPortRange(value: string, range: string): boolean {
  const [, port, end = port, protocol = "tcp"] = PORTS.exec(value) ?? [];
  const [, first, last = first, granted = "tcp"] = PORTS.exec(range) ?? [];
  return protocol === granted && Number(port) >= Number(first) && Number(end) <= Number(last);
}
