// Translates Traefik middlewares into route fields. Messages quote no values, which can be credentials.

import type { CsvField } from "../../../proto/base/csv.ts";
import { durationNs } from "../../../proto/base/units.ts";
import { quoted } from "../../../proto/model/routes/hosts.ts";

/** The labels below one router, service or middleware, by the rest of their lowercase key. */
export type Settings = ReadonlyMap<string, string>;

export type Effect =
  | { readonly kind: "field"; readonly field: CsvField }
  | { readonly kind: "strip"; readonly prefixes: readonly string[] }
  | { readonly kind: "redirect" }
  /** A note leaves the route usable, and a blocker does not. A guard names something that may restrict access. */
  | { readonly kind: "note" | "blocker" | "guard"; readonly text: string };

export interface Definitions {
  readonly middleware: (ref: string) => Settings | undefined;
  readonly serviceAt: (host: string) => string | undefined;
}

const CHAIN_DEPTH_MAX = 16;
/** Every other type may restrict access, including those that rewrite paths. */
const HARMLESS =
  /^(?:buffering|circuitbreaker|compress|contenttype|errors|grpcweb|headers|inflightreq|ratelimit|redirectregex|redirectscheme|retry|stripprefix)$/;
const IGNORED =
  /^(?:basicauth\.realm|forwardauth\.trustforwardheader|headers\.(?:forcestsheader|stsincludesubdomains|stspreload)|ratelimit\.period|redirectscheme\.(?:permanent|port)|redirectregex\.(?:permanent|replacement))$/;
const PUBLIC_REQUEST_HEADER = /^x-(?:forwarded-(?:proto|host|port|prefix|scheme|ssl)|script-name|scheme)$/;
const HEADER_SWITCHES: ReadonlyMap<string, string> = new Map([
  ["headers.framedeny", "x-frame-options:DENY"],
  ["headers.contenttypenosniff", "x-content-type-options:nosniff"],
  ["headers.browserxssfilter", "x-xss-protection:1; mode=block"],
]);
const HEADER_VALUES: ReadonlyMap<string, string> = new Map([
  ["headers.customframeoptionsvalue", "x-frame-options"],
  ["headers.contentsecuritypolicy", "content-security-policy"],
  ["headers.referrerpolicy", "referrer-policy"],
  ["headers.permissionspolicy", "permissions-policy"],
]);

export const isTrue = (value = ""): boolean => /^(?:true|t|1)$/i.test(value);
export const listOf = (value = ""): readonly string[] => value.split(",").flatMap((item) => item.trim() || []);
/** Other providers' suffixes stay, so their objects are not found. */
export const localName = (ref: string): string => ref.toLowerCase().replace(/@(?:docker|swarm)$/, "");
const field = (text: string): Effect => {
  const [, key = "", value] = /^([^=]*)(?:=(.*))?$/s.exec(text) ?? [];
  return { kind: "field", field: { key, value } };
};

/** Expands chains. Each middleware counts once, which limits the work. */
export function effectsOf(refs: readonly string[], definitions: Definitions): readonly Effect[] {
  const seen = new Set<string>();
  const visit = (name: string, parents: readonly string[]): readonly Effect[] => {
    const guard: Effect = { kind: "guard", text: name };
    const blocked = (why: string): Effect[] => [guard, { kind: "blocker", text: `middleware ${quoted(name)} ${why}` }];
    if (parents.includes(name) || parents.length > CHAIN_DEPTH_MAX) return blocked("is in a cyclic or too deep chain");
    if (seen.has(name)) return [];
    seen.add(name);
    const settings = definitions.middleware(name);
    if (settings === undefined) return blocked("may restrict access and has no single definition in the labels");
    if (/(?:^|,)(?:basicauth|forwardauth)/.test([...settings.keys()].join()) && !hasLogin(settings))
      return blocked("has no users or address");
    return [...settings].flatMap(([key, value]) => {
      if (key === "chain.middlewares") return listOf(value).flatMap((ref) => visit(localName(ref), [...parents, name]));
      const effects = translate({ name, key, value, settings }, definitions);
      const problem = `has ${quoted(key)}, which routes cannot express`;
      if (!HARMLESS.test(key.split(".")[0] ?? "") || key === "headers.allowedhosts")
        return effects === undefined ? blocked(problem) : [guard, ...effects];
      return effects ?? [{ kind: "note", text: `middleware ${quoted(name)} ${problem}${hint(key)}` }];
    });
  };
  return refs.flatMap((ref) => visit(localName(ref), []));
}

function hasLogin(settings: Settings): boolean {
  return ["basicauth.users", "basicauth.usersfile", "forwardauth.address"].some((key) => settings.has(key));
}

function hint(key: string): string {
  if (key === "redirectregex.regex") return "; write a route with redirect=URL for each host or path";
  return key === "errors.service" ? "; error-page=CONFIG covers the routers' own errors" : "";
}

/** Undefined if the setting has no equivalent. */
function translate(
  { name, key, value, settings }: Readonly<Record<"name" | "key" | "value", string> & { settings: Settings }>,
  { serviceAt }: Definitions,
): readonly Effect[] | undefined {
  const [, direction, header = ""] = /^headers\.custom(request|response)headers\.([\w-]+)$/.exec(key) ?? [];
  if (direction !== undefined) {
    const isPublic =
      direction === "request" ? PUBLIC_REQUEST_HEADER.test(header) : !/auth|cookie|key|pass|secret|token/.test(header);
    if (isPublic || value === "") return [field(`${direction}-header=${header}:${value}`)];
    // The route removes the header until it has the value, so that clients cannot forge it.
    const text = `add the value of ${direction}-header=${header}: from middleware ${quoted(name)}; it may be a credential`;
    return [field(`${direction}-header=${header}:`), { kind: "note", text }];
  }
  if (HEADER_SWITCHES.has(key))
    return isTrue(value) ? [field(`response-header=${HEADER_SWITCHES.get(key) ?? ""}`)] : [];
  if (HEADER_VALUES.has(key)) return [field(`response-header=${HEADER_VALUES.get(key) ?? ""}:${value}`)];
  switch (key) {
    case "basicauth.users":
    case "basicauth.usersfile": {
      const secret = `${name.replace(/[^\w-]/g, "-")}-users`;
      const text = `write the users of middleware ${quoted(name)} to an htpasswd file, one per line, and run: tsswarm secret create ${secret} FILE`;
      return [field(`basic-auth=${secret}`), { kind: "note", text }];
    }
    case "basicauth.removeheader":
      return isTrue(value) ? [field("request-header=authorization:")] : [];
    case "forwardauth.address": {
      // Any query other than Authelia's portal URL may hold a credential.
      const [, host = "", rest = ""] = /^http:\/\/([\w.-]+)((?::\d+)?(?:\/[^?]*(?:\?rd=[^&@?]*)?)?)$/.exec(value) ?? [];
      const service = serviceAt(host);
      if (service === undefined) return undefined;
      const text = `forward-auth needs a route of service ${quoted(service)} to the same port`;
      return [field(`forward-auth=${service}${rest}`), { kind: "note", text }];
    }
    case "forwardauth.authresponseheaders":
      return listOf(value).map((item) => field(`forward-auth-header=${item}`));
    case "ipallowlist.sourcerange":
    case "ipwhitelist.sourcerange":
      return listOf(value).length === 0 ? undefined : [field(`allow=${value}`)];
    case "headers.stsseconds": {
      const flags = ["includeSubDomains", "preload"].filter((flag) =>
        isTrue(settings.get(`headers.sts${flag.toLowerCase()}`)),
      );
      return value === "0" ? [] : [field(`hsts=${[value, ...flags].join(";")}`)];
    }
    case "ratelimit.average": {
      const periodNs = durationNs((settings.get("ratelimit.period") ?? "1").replace(/^\d+$/, "$&s"), "flag");
      const unit = ["s", "m", "h"].find((_, power) => periodNs === 1e9 * 60 ** power);
      if (value === "0") return [];
      return unit === undefined ? undefined : [field(`rate-limit=${value}/${unit}`)];
    }
    case "buffering.maxrequestbodybytes":
      return [field(`body-limit=${value}`)];
    case "compress":
      return isTrue(value) ? [field("compress")] : [];
    case "stripprefix.prefixes":
      return [{ kind: "strip", prefixes: listOf(value) }];
    case "redirectscheme.scheme":
      return value === "https" ? [{ kind: "redirect" }] : undefined;
    default:
      return IGNORED.test(key) ? [] : undefined;
  }
}
