// Computes what HAProxy should serve for a table. Unsafe entries are left out and listed as problems.

import { RouteConfig_Http, RouteConfig_Protocol, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import type { RouteEntry } from "../../../proto/gen/routes.ts";
import { DEFAULT_HOST } from "../../../proto/model/routes/hosts.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import type { Problem } from "../problems.ts";
import type { RoutingTable } from "../types.ts";
import { reservedHeaders } from "./auth/identity.ts";
import { balance } from "./balance.ts";
import { type CertificateFile, certificateFile } from "./certificates.ts";
import { DASHBOARD_BACKEND, dashboardBackend } from "./dashboard.ts";
import { planGuards } from "./guards.ts";
import { FLAGS, type Maps, NO_ALLOW_LIST, NO_OPTIONS, emptyMaps, printRoute, routeKey } from "./maps.ts";
import type { OptionContext } from "./option-module.ts";
import { type OptionSet, optionsOf } from "./options.ts";
import { planPage } from "./rules/pages.ts";
import { type AllowList, type Route, allowListOf, routeOf } from "./route.ts";
import { type Server, type Target, targetsOf } from "./servers.ts";
import { UnsafeEntry, attempt, checked } from "./tokens.ts";

/** Has no servers. A route without a backend must still match, or a shorter one would serve it without its allow-list. */
const NO_BACKEND = "held";

export interface Backend {
  readonly route: RouteEntry;
  readonly servers: readonly Server[];
}

export interface Plan {
  /** By name. Spare backends are not listed. */
  readonly backends: ReadonlyMap<string, Backend>;
  readonly maps: Maps;
  /** By path. */
  readonly certificates: ReadonlyMap<string, CertificateFile>;
  /** The hosts that have a certificate in the table, even one that cannot be served. */
  readonly securedHosts: ReadonlySet<string>;
  readonly problems: readonly Problem[];
}

export interface PlanInput {
  readonly table: RoutingTable;
  readonly draining: boolean;
  /** Returns the backend for a route's identity, or undefined if there is none left. */
  readonly backendFor: (identity: string) => string | undefined;
}

interface Policy {
  readonly allowList: AllowList;
  readonly options: OptionSet;
}

/** For a route whose own policy is unsafe. */
const CLOSED: Policy = {
  allowList: { name: NO_ALLOW_LIST, keys: [] },
  options: { name: NO_OPTIONS, flags: FLAGS.closed, entries: [] },
};

export function planRouting({ backendFor, draining, table }: PlanInput): Plan {
  const problems: Problem[] = [];
  const maps = emptyMaps();
  const backends = new Map<string, Backend>();
  const targets = targetsByRoute(table, problems);
  const secured = new Set([...table.certificates.values()].flatMap((one) => (one.chainPem === "" ? [] : one.host)));
  const routes = new Map<string, Route>();
  for (const entry of table.routes.values()) {
    const route = routeOf(entry);
    if (route instanceof UnsafeEntry) problems.push(problemOf(entry, route));
    else routes.set(entry.id, route);
  }
  const guards = planGuards([...routes.values()]);
  for (const pattern of guards.patterns) maps.guards.set(pattern, "1");
  const hosts = [...routes.values()].flatMap((route) => route.hosts);
  if (hosts.includes(DEFAULT_HOST)) for (const host of hosts) maps.hosts.set(host, "1");
  const backendOf = (routeId: string): string | undefined => {
    const route = routes.get(routeId);
    const hasTasks = route?.entry.dashboard === undefined && route?.entry.config?.options?.redirect === undefined;
    return route !== undefined && hasTasks ? backendFor(route.identity) : undefined;
  };
  const context = { backendOf, routes: table.routes, reservedHeaders: reservedHeaders(routes.values()) };
  for (const route of routes.values()) {
    const { entry, guard, identity, path } = route;
    const policy = policyOf(entry, context);
    if (policy instanceof UnsafeEntry) problems.push(problemOf(entry, policy));
    const { allowList, options } = policy instanceof UnsafeEntry ? CLOSED : policy;
    for (const [key, value] of options.entries) maps.options.set(key, value);
    problems.push(...planPage(entry, route.identity, maps.pages));
    const own = backendOf(entry.id);
    const backend = own ?? (entry.dashboard === undefined ? NO_BACKEND : DASHBOARD_BACKEND);
    const { canaries, choices, servers, share } = balance(
      entry,
      own === undefined ? [] : (targets.get(entry.id) ?? []),
    );
    if (own !== undefined) backends.set(own, { route: entry, servers });
    for (const [key, value] of choices) maps.servers.set(`${backend}:${key}`, value);
    for (const key of allowList.keys) maps.allow.set(key, "1");
    for (const host of route.hosts) {
      const flags = [
        redirects(entry, secured.has(host)) ? FLAGS.redirect : "",
        allowList.keys.length > 0 ? FLAGS.allowList : "",
        entry.config?.sticky === true ? FLAGS.sticky : "",
        canaries.length > 0 ? FLAGS.canary : "",
        entry.holdsRequests ? FLAGS.hold : "",
        guards.hasRival(route, host) ? FLAGS.rival : "",
        route.strips ? FLAGS.strips : "",
        speaksH2c(entry, targets.get(entry.id) ?? []) ? FLAGS.h2c : "",
        options.flags,
      ].join("");
      const value = {
        backend,
        identity,
        flags: flags === "" ? "-" : flags,
        guard,
        allowList: allowList.name,
        share,
        canaries: canaries.length,
        options: options.name,
      };
      maps.routes.set(routeKey(host, route), printRoute(value, path));
    }
  }
  if (draining) maps.state.set("draining", "1");
  return { backends, maps, certificates: planCertificates(table, maps, problems), securedHosts: secured, problems };
}

function policyOf(entry: RouteEntry, context: OptionContext): Policy | UnsafeEntry {
  const dashboard = entry.dashboard && dashboardBackend(entry.dashboard);
  if (dashboard instanceof UnsafeEntry) return dashboard;
  const allowList = allowListOf(entry);
  if (allowList instanceof UnsafeEntry) return allowList;
  return attempt(() => ({ allowList, options: optionsOf(entry, context) }));
}

function problemOf({ dashboard, id, serviceName }: RouteEntry, { message }: UnsafeEntry): Problem {
  const ordinary = serviceName === "" ? "a redirect" : `a route of service ${serviceName}`;
  return {
    routeIds: [id],
    message: withCause(`cannot serve ${dashboard ? "the dashboard's route" : ordinary}`, message),
  };
}

/** Setting the scheme gives HTTP/1.1 tasks an absolute URL, so it waits until an update has replaced them all. */
function speaksH2c({ config, id }: RouteEntry, servers: readonly Target[]): boolean {
  const all = servers.flatMap(({ endpoint }) => (endpoint.serving ? (endpoint.http?.targets ?? []) : []));
  const own = all.filter(({ route }) => route === id);
  return (own.length > 0 ? own : [config]).every((one) => one?.protocol === RouteConfig_Protocol.H2C);
}

function redirects({ config }: RouteEntry, hasCertificate: boolean): boolean {
  if (config?.http === RouteConfig_Http.REDIRECT) return true;
  return hasCertificate && config?.http === RouteConfig_Http.AUTO && config.tls !== RouteConfig_Tls.NONE;
}

function targetsByRoute(table: RoutingTable, problems: Problem[]): Map<string, Target[]> {
  const byRoute = new Map<string, Target[]>();
  for (const endpoint of table.endpoints.values()) {
    if (endpoint.http === undefined) continue;
    const targets = targetsOf(endpoint);
    if (targets instanceof UnsafeEntry) {
      const routeIds = endpoint.http.targets.map(({ route }) => route);
      problems.push({ routeIds, message: withCause(`cannot route to task ${endpoint.name}`, targets.message) });
      continue;
    }
    for (const target of targets) {
      const list = byRoute.get(target.routeId) ?? [];
      if (target.networkId !== table.ingressNetworkId || list.at(-1)?.name === target.name) continue;
      list.push(target);
      byRoute.set(target.routeId, list);
    }
  }
  return byRoute;
}

function planCertificates(table: RoutingTable, maps: Maps, problems: Problem[]): Map<string, CertificateFile> {
  const files = new Map<string, CertificateFile>();
  for (const entry of table.certificates.values()) {
    const { host } = entry;
    if (entry.challengeToken !== "") {
      const result = attempt(() => {
        const key = `${checked("host", host)}:${checked("token", entry.challengeToken)}`;
        return maps.challenges.set(key, checked("challenge response", entry.challengeResponse));
      });
      if (result instanceof UnsafeEntry)
        problems.push({ host, message: withCause(`cannot serve the challenge for ${host}`, result.message) });
    }
    if (entry.chainPem === "") continue;
    const file = certificateFile(entry);
    if (file instanceof UnsafeEntry)
      problems.push({ host, message: withCause(`cannot serve the certificate for ${host}`, file.message) });
    else files.set(file.path, file);
  }
  return files;
}
