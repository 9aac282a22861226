// Reads Traefik's labels, and translates each HTTP router on its own into candidates for routes.

import type { CsvField } from "../../../proto/base/csv.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { quoted } from "../../../proto/model/routes/hosts.ts";
import { routeFromFields } from "../../../proto/model/routes/text.ts";
import { type Effect, type Settings, effectsOf, isTrue, listOf, localName } from "./middlewares.ts";
import { type Site, sitesOfRule } from "./rule.ts";

export interface TraefikService {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** A router, service or middleware of Traefik, with the Swarm service whose labels define it. */
export interface Definition {
  readonly owner: string;
  readonly kind: string;
  readonly name: string;
  readonly settings: Settings;
}

/** One site of a router. */
export interface Candidate {
  readonly router: Definition;
  readonly site: Site;
  readonly isTls: boolean;
  /** It certainly gets no HTTPS request. Other routers without TLS labels can have TLS from their entry point. */
  readonly isHttpOnly: boolean;
  /** It only redirects plain HTTP to HTTPS. */
  readonly isRedirect: boolean;
  readonly priority: number;
  readonly guards: readonly string[];
  readonly notes: readonly string[];
  /** The Swarm service that gets the requests. */
  readonly target: string;
  /** The route, or why there is none. */
  readonly route: RouteConfig | string;
}

const ROUTER_KEY =
  /^(?:rule|rulesyntax|entrypoints|middlewares|service|priority|tls|tls\.certresolver|(?:tls\.domains|observability).*)$/;
const BACKEND_KEY = /^loadbalancer\.(?:server\.(?:port|scheme)|sticky(?:\.cookie.*)?|passhostheader)$/;
const HTTP_ENTRY_POINT = /^(?:web|http)$/i;
const TLS_ENTRY_POINT = /^(?:web-?secured?|https|secure|ssl|tls)$/i;

/** Labels that define no HTTP object have the kind "other", with their first two segments as the name. */
export function definitionsOf({ name: owner, labels }: TraefikService): readonly Definition[] {
  const entries = Object.entries(labels).map(([key, value]) => [key.toLowerCase(), value.trim()] as const);
  if (entries.some(([key, value]) => key === "traefik.enable" && !isTrue(value))) return [];
  const found = new Map<string, Definition & { readonly settings: Map<string, string> }>();
  for (const [label, value] of entries) {
    if (!/^traefik\.(?!enable$|docker\.|swarm\.|constraint-label$|tags$)/.test(label)) continue;
    const [, kind = "other", name = label.split(".", 2).join("."), key = ""] =
      /^traefik\.http\.(routers|services|middlewares)\.([^.]+)\.(.+)$/s.exec(label) ?? [];
    const definition = found.get(`${kind}.${name}`) ?? { owner, kind, name, settings: new Map<string, string>() };
    found.set(`${kind}.${name}`, definition);
    definition.settings.set(key, value);
  }
  return [...found.values()];
}

export function candidatesOf(
  router: Definition,
  { all, services }: { readonly all: readonly Definition[]; readonly services: readonly string[] },
): readonly Candidate[] {
  const { owner, settings } = router;
  const ref = settings.get("service");
  const backends = all.filter(
    (each) => each.kind === "services" && (ref === undefined ? each.owner === owner : each.name === localName(ref)),
  );
  const backend = only(backends);
  const effects: Effect[] = [
    ...effectsOf(listOf(settings.get("middlewares")), {
      middleware: (name) => {
        const found = all.filter((each) => each.kind === "middlewares" && each.name === name);
        return only(found.map((each) => JSON.stringify([...each.settings].sort()))) ? found[0]?.settings : undefined;
      },
      // In a stack, services reach each other without the stack's prefix.
      serviceAt: (host) =>
        services.find((name) => name === host) ?? only(services.filter((name) => name.endsWith(`_${host}`))),
    }),
  ];
  // tls.options can require client certificates.
  for (const key of [...settings.keys()].filter((each) => !ROUTER_KEY.test(each)))
    effects.push({ kind: "guard", text: key }, { kind: "blocker", text: `${quoted(key)} may restrict access` });
  if (ref === "noop@internal") effects.push({ kind: "guard", text: ref });
  if (backend?.settings.has("loadbalancer.server.port") !== true)
    effects.push({ kind: "blocker", text: "it has no single service with a loadbalancer.server.port label" });
  for (const key of [...(backend?.settings.keys() ?? [])].filter((each) => !BACKEND_KEY.test(each)))
    effects.push({ kind: "note", text: `its service has ${quoted(key)}, which routes cannot express` });
  const entryPoints = listOf(settings.get("entrypoints"));
  for (const name of entryPoints.filter((each) => !TLS_ENTRY_POINT.test(each) && !HTTP_ENTRY_POINT.test(each)))
    effects.push({ kind: "note", text: `routes use the public ports; if ${quoted(name)} is private, add allow=CIDR` });

  const texts = (kind: Effect["kind"]): string[] =>
    effects.flatMap((effect) => (effect.kind === kind && "text" in effect ? effect.text : []));
  const hasTls = isOn(settings, "tls") || entryPoints.some((name) => TLS_ENTRY_POINT.test(name));
  const isHttpOnly = !hasTls && entryPoints.length > 0 && entryPoints.every((name) => HTTP_ENTRY_POINT.test(name));
  const redirects = effects.some(({ kind }) => kind === "redirect");
  const isTls = hasTls || (redirects && !isHttpOnly && texts("guard").length > 0);
  const rule = settings.get("rule");
  return (rule === undefined ? [{ host: "" }] : sitesOfRule(rule)).map((site) => ({
    router,
    site,
    isTls,
    isHttpOnly,
    isRedirect: !isTls && redirects,
    priority: Number(settings.get("priority")) || (rule ?? "").length,
    guards: texts("guard"),
    notes: texts("note"),
    target: backend?.owner ?? owner,
    route: texts("blocker")[0] ?? routeOf(site, effects, backend?.settings ?? new Map()),
  }));
}

function routeOf(site: Site, effects: readonly Effect[], backend: Settings): RouteConfig | string {
  const { host = "", path = "/" } = site;
  if (site.isPartial === true) return "its rule needs more than Host with one literal Path or PathPrefix";
  if (host === "") return "it has no Host rule; write a route with a host, or with * for every other name";
  const stripped = effects.flatMap((effect) =>
    effect.kind === "strip"
      ? (effect.prefixes.find((each) => path.startsWith(each) || each.startsWith(path)) ?? [])
      : [],
  );
  if (stripped.length > 1 || stripped.some((prefix) => prefix.replace(/\/$/, "") !== path.replace(/\/$/, "")))
    return "strip-prefix can remove only the route's own path";
  const added = effects.flatMap((effect) => (effect.kind === "field" ? [effect.field] : []));
  const unique = [...new Map(added.map((each) => [JSON.stringify(each), each])).values()];
  if (unique.filter(({ key }) => key === "allow").length > 1) return "a route cannot require two allow-lists";
  const fields: readonly CsvField[] = [
    { key: "host", value: host },
    { key: "path", value: path },
    { key: "port", value: backend.get("loadbalancer.server.port") },
    { key: "protocol", value: backend.get("loadbalancer.server.scheme") ?? "http" },
    {
      key: "sticky",
      value: String(isOn(backend, "loadbalancer.sticky") || isOn(backend, "loadbalancer.sticky.cookie")),
    },
    { key: "exact", value: String(site.isExact === true) },
    { key: "strip-prefix", value: String(stripped.length > 0 && path !== "/") },
    ...unique.flatMap((each) =>
      each.key === "allow" ? listOf(each.value).map((value) => ({ ...each, value })) : each,
    ),
  ];
  try {
    return routeFromFields(fields);
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument")) throw error;
    return error.message;
  }
}

/** A section is on if it is "true" or has any setting. */
function isOn(settings: Settings, key: string): boolean {
  if (settings.has(key)) return isTrue(settings.get(key));
  return [...settings].some(([each, value]) => each.startsWith(`${key}.`) && value !== "false");
}

function only<T>(items: readonly T[]): T | undefined {
  return new Set(items).size === 1 ? items[0] : undefined;
}
