// Converts a grant as an admin typed it to the form that requests are compared with, and rejects grants that could
// never match.

import { capabilityName } from "../../base/capabilities.ts";
import { SwarmError, unlessInvalid } from "../../base/errors.ts";
import { cleanPath } from "../../base/path.ts";
import { familiarRepository, parseImageReference } from "../image/reference.ts";
import { DEFAULT_HOST, parseHost, parsePath } from "../routes/hosts.ts";
import { GRANT_KINDS, type GrantKind, PORTS } from "./grants.ts";

const LENGTH_MAX = 300;

interface Form {
  /** Returns undefined if the value is invalid. */
  readonly normalize: (value: string) => string | undefined;
  readonly expected: string;
}

const REPOSITORY: Form = {
  normalize: repository,
  expected:
    "a repository without a tag, such as nginx or registry.example.com/shop/*; omit docker.io/ before a wildcard",
};

const PORT: Form = { normalize: ports, expected: "a port or range from 1 to 65535, such as 80, 8000-8099 or 53/udp" };

const FORMS: Readonly<Partial<Record<GrantKind, Form>>> = {
  port: PORT,
  "bypass-firewall": PORT,
  host: {
    normalize: site,
    expected: "a host name with an optional path, such as shop.example.com, *.example.com or example.com/shop",
  },
  capability: { normalize: (value) => capabilityName(value) ?? undefined, expected: "a capability, such as NET_ADMIN" },
  bind: { normalize: (value) => (value.startsWith("/") ? cleanPath(value) : undefined), expected: "an absolute path" },
  pids: {
    normalize: (value) => (/^(?:-1|[1-9]\d*)$/.test(value) ? value : undefined),
    expected: "a process limit, or -1 for none",
  },
  image: REPOSITORY,
  build: REPOSITORY,
  http: {
    normalize: (value) => (value.includes("/") ? undefined : value.toLowerCase()),
    expected: "a host with an optional port, such as git.example.com:3000",
  },
  login: {
    normalize: (value) => (value.includes("/") ? undefined : value.toLowerCase()),
    expected: "a registry, such as docker.io or registry.example.com:5000",
  },
};

/** Throws InvalidArgument. */
export function normalizeGrant(text: string): string {
  const invalid = (expected: string): SwarmError =>
    new SwarmError("InvalidArgument", `invalid grant ${JSON.stringify(text.slice(0, 80))}: expected ${expected}`);
  const kind = GRANT_KINDS.find((each) => text.startsWith(`${each}=`));
  if (kind === undefined) throw invalid(`KIND=VALUE, where KIND is one of ${GRANT_KINDS.join(", ")}`);
  if (text.length > LENGTH_MAX) throw invalid(`at most ${LENGTH_MAX} characters`);
  const value = text.slice(kind.length + 1);
  if (value === "*") return text;
  if (kind !== "host" && !/^[^\s\p{C},*]+\*?$/u.test(value))
    throw invalid('one value without whitespace or commas, with "*" only at its end');
  const form = FORMS[kind];
  if (form === undefined) return text;
  const normalized = form.normalize(value);
  if (normalized === undefined) throw invalid(form.expected);
  return `${kind}=${normalized}`;
}

function ports(value: string): string | undefined {
  const [, first, last = first, protocol = "tcp"] = PORTS.exec(value) ?? [];
  const [from, to] = [Number(first), Number(last)];
  if (!(from >= 1 && from <= to && to <= 65_535)) return undefined;
  return `${from}${to === from ? "" : `-${to}`}${protocol === "tcp" ? "" : `/${protocol}`}`;
}

function site(value: string): string | undefined {
  const [host = ""] = value.split("/", 1);
  if (host === DEFAULT_HOST) return undefined;
  return unlessInvalid(() => `${parseHost(host)}${parsePath(value.slice(host.length))}`);
}

/** Repositories are compared in their short form. An image ID stands for itself. */
function repository(value: string): string | undefined {
  if (/^sha256:[0-9a-f]{64}$/.test(value)) return value;
  if (/@|:[^/]*$/.test(value)) return undefined;
  if (value.endsWith("*")) return /^((index\.)?docker\.io|library)\//.test(value) ? undefined : value;
  const reference = unlessInvalid(() => parseImageReference(value));
  return reference && familiarRepository(reference);
}
