// Host names and path prefixes of routes. The stored forms use so few characters that they need no quoting in HAProxy's
// configuration, maps and commands.

import { invalid } from "../../base/errors.ts";
import { truncate } from "../../base/text.ts";

const HOST_MAX = 253;
const PATH_MAX = 200;
const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
/** Browsers read a name that ends in such a label as an IPv4 address. */
const NUMBER = /^(?:\d+|0x[0-9a-f]*)$/;
const PATH = /^(?:\/[A-Za-z0-9._~-]+)*$/;
/** Routers answer these requests themselves. */
const RESERVED_PATH = "/.well-known/tsswarm";

/** Gets the requests for names and addresses that no other route has. */
export const DEFAULT_HOST = "*";

export function isWildcard(host: string): boolean {
  return host.startsWith("*.");
}

/** The wildcard that matches this name: "*.example.com" for "shop.example.com". */
export function wildcardOf(host: string): string {
  return host.replace(/^[^.]*/, "*");
}

/** Why this is not a host name in stored form. Undefined if it is one. */
export function hostProblem(host: string): string | undefined {
  if (host === DEFAULT_HOST) return undefined;
  if (host.length > HOST_MAX) return `a host name must be at most ${HOST_MAX} characters`;
  const labels = (isWildcard(host) ? host.slice(2) : host).split(".");
  if (labels.some((label) => label.includes("*")))
    return 'only the whole first label can be a wildcard, as in "*.example.com"';
  if (!labels.every((label) => LABEL.test(label)))
    return "a host name consists of labels of 1 to 63 lowercase letters, digits and inner hyphens, separated by dots";
  if (NUMBER.test(labels.at(-1) ?? "")) return "a route needs a host name, not an IP address";
  if (isWildcard(host) && labels.length < 2) return 'a wildcard needs two labels after it, as in "*.example.com"';
  return undefined;
}

/** Why this is not a path prefix in stored form. Undefined if it is one. */
export function pathProblem(path: string): string | undefined {
  if (path.length > PATH_MAX) return `a path must be at most ${PATH_MAX} characters`;
  if (!PATH.test(path))
    return 'a path consists of segments of letters, digits, "-", ".", "_" and "~", each after a "/"';
  if (/\/\.\.?(?:\/|$)/.test(path)) return 'a path must not have the segments "." and ".."';
  if (`${path}/`.startsWith(`${RESERVED_PATH}/`)) return `${RESERVED_PATH} is reserved for the routers`;
  return undefined;
}

/** Returns the stored form: lowercase, in Punycode, and without a final dot. Throws InvalidArgument. */
export function parseHost(text: string): string {
  const host = toAscii(text).replace(/\.$/, "");
  const problem = hostProblem(host);
  if (problem !== undefined) throw invalid(`invalid host ${quoted(text)}: ${problem}`);
  return host;
}

/** Returns the stored form, which has no final slash. Throws InvalidArgument. */
export function parsePath(text: string): string {
  const path = text.replace(/\/$/, "");
  const problem = pathProblem(path);
  if (problem !== undefined) throw invalid(`invalid path ${quoted(text)}: ${problem}`);
  return path;
}

/** Quotes untrusted text for an error message. */
export function quoted(text: string): string {
  return JSON.stringify(truncate(text, HOST_MAX));
}

/** Only names without URL syntax reach the URL parser, which would drop a port or user name. */
function toAscii(text: string): string {
  const isInternational = /\P{ASCII}/u.test(text) && /^(?:[\w.*-]|\P{ASCII})+$/u.test(text);
  return (isInternational ? URL.parse(`http://${text}`)?.hostname : undefined) ?? text.toLowerCase();
}

/** Whether the host is the domain or a name below it. */
export function isInDomain(host: string, { domain }: { readonly domain: string }): boolean {
  return `.${host}`.endsWith(`.${domain}`);
}
