// The maps that HAProxy's rules look up, and the formats of their entries.

import { type IpRange, toBytes } from "../../../proto/base/ip.ts";

/** Routes refer to entries of the other maps, so they come last. */
export const MAP_NAMES = [
  "allow",
  "guards",
  "hosts",
  "options",
  "pages",
  "servers",
  "challenges",
  "state",
  "routes",
] as const;
export type MapName = (typeof MAP_NAMES)[number];
export type Maps = Readonly<Record<MapName, Map<string, string>>>;

export function emptyMaps(): Maps {
  return {
    allow: new Map(),
    guards: new Map(),
    hosts: new Map(),
    options: new Map(),
    pages: new Map(),
    servers: new Map(),
    challenges: new Map(),
    state: new Map(),
    routes: new Map(),
  };
}

export function mapFile(name: MapName): string {
  return `${name}.map`;
}

/** Keys of the state map that health.ts sets at run time, and that no plan has. `validUntil` holds a Unix time in seconds. */
export const HEALTH_KEYS = { failing: "failing", validUntil: "lease" } as const;

/** In place of a list's name. */
export const NO_ALLOW_LIST = "-";
export const NO_GUARD = "-";
/** In place of an option set's name. */
export const NO_OPTIONS = "-";

/** Canary shares are multiples of 1 / SHARE_UNITS. */
export const SHARE_UNITS = 10_000;

/** The letters in the `flags` field of a route. */
export const FLAGS = {
  redirect: "R",
  allowList: "A",
  basicAuth: "B",
  forwardAuth: "W",
  rival: "F",
  closed: "U",
  moved: "D",
  strips: "P",
  h2c: "X",
  sticky: "S",
  canary: "C",
  hold: "H",
  requestHeaders: "Q",
  responseHeaders: "E",
  hsts: "Y",
  compress: "G",
  rateLimit: "L",
  bodyLimit: "Z",
  maintenance: "M",
} as const;

const ROUTE_FIELDS = ["backend", "identity", "flags", "guard", "allowList", "share", "canaries", "options"] as const;
export type RouteValue = Readonly<Record<(typeof ROUTE_FIELDS)[number], string | number>>;

/** The longest key that starts "HOST:PATH/?" wins, so only complete segments match. */
export function routeKey(host: string, { exact, path }: { readonly exact: boolean; readonly path: string }): string {
  return exact ? `${host}:${path === "" ? "/" : path}/?` : `${host}:${path}/`;
}

/** The last field is the path of a sticky cookie. */
export function printRoute(value: RouteValue, path: string): string {
  return [...ROUTE_FIELDS.map((name) => value[name]), path === "" ? "/" : path].join(",");
}

export function parseRoute(text: string): Readonly<Record<"backend" | "identity", string>> {
  const [backend = "", identity = ""] = text.split(",");
  return { backend, identity };
}

/** The converter that extracts a field from a route's value. */
export function routeField(name: keyof RouteValue | "path"): string {
  return `field(${[...ROUTE_FIELDS, "path"].indexOf(name) + 1},',')`;
}

/**
 * The sample for a value of the route's options. The content of `variable` is appended to the name. A replaced set is
 * deleted at once, so rules must read a value before they wait, and reject the request if a guard's value is missing.
 */
export function routeOption(name: string, variable = ""): string {
  return `var(txn.options),concat(:${name}${variable && `,${variable}`}),map_str(${mapFile("options")})`;
}

/**
 * HAProxy cannot choose an address list at run time, so all lists share one map of prefixes: the list's name, the
 * address's length in hexadecimal digits, and its leading digits. A range that ends within a digit needs up to eight keys.
 */
export function allowKeys(list: string, range: IpRange): string[] {
  const digits = Math.ceil(range.prefix / 4);
  const step = 1n << BigInt(range.bits - range.prefix - (digits * 4 - range.prefix));
  return Array.from({ length: 2 ** (digits * 4 - range.prefix) }, (_, index) => {
    const hex = toBytes({ bits: range.bits, address: range.address + BigInt(index) * step }).toString("hex");
    return `${list}:${hex.length}:${hex.slice(0, digits).toUpperCase()}`;
  });
}
