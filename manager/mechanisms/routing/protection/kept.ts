// A rollback or restore returns to earlier routes, which may lack the authentication, allow-list or HTTPS that their
// requests have now. The user has not reviewed those routes option by option, so they get the current protection and
// never admit more than the current ones. Pure.

import { equalValues } from "../../../../proto/base/equal.ts";
import { shortList } from "../../../../proto/base/text.ts";
import {
  type RouteConfig,
  RouteConfig_Http,
  RouteConfig_Tls,
  RouteOptions,
  type RouteOptions_ForwardAuth as ForwardAuth,
} from "../../../../proto/gen/route-specs.ts";
import type { ServiceSpec } from "../../../../proto/gen/specs.ts";
import { admitsNoMore, namesCertificate } from "../../../../proto/model/routes/protection.ts";
import { hasLogin, isRedirect, isRestricted, optionFile, routesOf } from "../../../../proto/model/routes/routes.ts";
import { RANGES_MAX } from "../../../../proto/model/routes/validate.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { findAuthRoute } from "../resources.ts";
import { NOBODY } from "./restored.ts";
import { type Site, type Succession, sitesIn, successions } from "./successions.ts";

type Spec = Pick<ServiceSpec, "name" | "routes">;

const SITES_NAMED_MAX = 5;

/** What a report can add to a service, which is as much as a service can have. */
const ADDED_MAX = { routes: 32, sites: 640 };

/** With "narrow", the result also admits no more than the earlier routes, and keeps their authentication and HTTPS. */
export type Mode = "replace" | "narrow";

interface Rules {
  readonly mode: Mode;
  readonly answers: (auth: ForwardAuth) => boolean;
}

export interface Current {
  /** "replace" by default. */
  readonly mode?: Mode;
  readonly sites: readonly Site[];
  /** By default, the stored certificates decide. */
  readonly hasCertificate?: (host: string) => boolean;
  /** The names of services that the rollback would remove. */
  readonly leaving?: ReadonlySet<string>;
}

/** Returns the same object if it lacks nothing. */
export function withProtectionOf<T extends Spec>(view: ReadTx, earlier: T, current: Spec): T {
  return withProtection(view, [earlier], { sites: sitesIn(current) })[0] ?? earlier;
}

/** The same for several services, between which routes may have moved. */
export function withProtection<T extends Spec>(view: ReadTx, earlier: readonly T[], current: Current): readonly T[] {
  const isStored = (host: string): boolean => view.certificates.byHost(host).some(({ chainPem }) => chainPem !== "");
  const { hasCertificate = isStored, mode = "replace" } = current;
  const found = successions({ before: current.sites, after: earlier.flatMap(sitesIn) });
  const bySite = Map.groupBy(found, ({ to }) => to.name);
  const specs = new Map(earlier.map((spec) => [spec.name, spec]));
  const answers = (auth: ForwardAuth): boolean => {
    const spec = specs.get(auth.service);
    if (spec !== undefined) return routesOf(spec).some(({ port }) => port === auth.port);
    return current.leaving?.has(auth.service) !== true && findAuthRoute(view, auth).problem === undefined;
  };
  const rules = { answers, mode };
  const protect = (route: RouteConfig, { from, kind, to }: Succession): RouteConfig => {
    const guarded = withGuards(route, from, rules);
    // A report must neither end HTTPS nor replace its certificate.
    const hasHttps = isStored(to.host) || route.http === RouteConfig_Http.REDIRECT;
    if (mode === "narrow" && route.tls !== RouteConfig_Tls.NONE && hasHttps) {
      const endsHttp = route.http === RouteConfig_Http.ALLOW && from.route.tls !== RouteConfig_Tls.NONE;
      return endsHttp ? { ...guarded, http: from.route.http } : guarded;
    }
    // A certificate that was never issued protects nothing, and may be the reason for the rollback.
    const isSecured = kind === "same" && (namesIssuedCertificate(from.route) || hasCertificate(from.host));
    return withHttps(guarded, { from, isSecured, gainsLogin: hasLogin(guarded) && !hasLogin(route) });
  };
  return earlier.map((spec) => {
    const routes: RouteConfig[] = [];
    const added: RouteConfig[] = [];
    let addedSites = 0;
    const byRoute = Map.groupBy(sitesIn(spec), ({ route }) => route);
    for (const [route, sites] of byRoute) {
      const parts: RouteConfig[] = [];
      for (const { host, name } of sites) {
        const { own = [], gone = [] } = Object.groupBy(bySite.get(name) ?? [], ({ kind }) =>
          kind === "same" || kind === "new" ? "own" : "gone",
        );
        const kept = own.reduce(protect, route);
        join(parts, { ...kept, hosts: [host] });
        for (const each of gone) {
          if (equalValues(withGuards(kept, each.from, rules), kept)) continue;
          if (mode === "replace") join(added, stillServed(each.from, kept));
          else if (added.length < ADDED_MAX.routes && (addedSites += 1) <= ADDED_MAX.sites)
            join(added, movedTo(each.from, protect(kept, each)));
        }
      }
      routes.push(...parts);
    }
    routes.push(...added);
    return equalValues(routes, routesOf(spec)) ? spec : { ...spec, routes: { routes } };
  });
}

/** Says which routes of `kept` differ from those of `earlier`. Undefined if none does. */
export function keptText({ earlier, kept }: Readonly<Record<"earlier" | "kept", readonly Spec[]>>): string | undefined {
  const had = new Map(earlier.flatMap(sitesIn).map(({ name, route }) => [name, { ...route, hosts: [] }]));
  const names = kept
    .flatMap(sitesIn)
    .flatMap(({ name, route }) => (equalValues(had.get(name), { ...route, hosts: [] }) ? [] : name));
  if (names.length === 0) return undefined;
  return `the current authentication, allow-list and HTTPS stay in effect for ${shortList(names, SITES_NAMED_MAX)}`;
}

export function keptAllowList(
  route: RouteConfig,
  { mode, now }: { readonly now: RouteConfig; readonly mode: Mode },
): RouteConfig["allow"] {
  if (admitsNoMore(route, { than: now })) return route.allow;
  if (mode === "replace" || admitsNoMore(now, { than: route })) return now.allow;
  // Two ranges are either disjoint or nested.
  const inside = (inner: RouteConfig, than: RouteConfig): readonly string[] =>
    inner.allow.filter((range) => admitsNoMore({ ...inner, allow: [range] }, { than }));
  const both = [...new Set([...inside(route, now), ...inside(now, route)])].slice(0, RANGES_MAX);
  return both.length === 0 ? [NOBODY] : both;
}

function withGuards(route: RouteConfig, { route: now }: Site, { answers, mode }: Rules): RouteConfig {
  if (!isRestricted(now)) return route;
  const allow = keptAllowList(route, { now, mode });
  if (!hasLogin(now)) return { ...route, allow };
  const options = route.options ?? RouteOptions.create();
  const auth = now.options?.forwardAuth;
  // Forward authentication whose service is missing admits nobody, so the current setting is then kept only if the
  // earlier route has none.
  const forwardAuth = mode === "replace" && auth !== undefined && answers(auth) ? auth : (options.forwardAuth ?? auth);
  const [earlier, later] = [options.basicAuthSecret, optionFile(now, "secret")];
  const basicAuthSecret = mode === "replace" ? later || earlier : earlier || later;
  return { ...route, allow, options: { ...options, basicAuthSecret, forwardAuth } };
}

function withHttps(
  route: RouteConfig,
  { from, gainsLogin, isSecured }: { readonly from: Site; readonly gainsLogin: boolean; readonly isSecured: boolean },
): RouteConfig {
  const { certSecret, http, keySecret, tls } = from.route;
  const isPlain = tls === RouteConfig_Tls.NONE;
  // A login needs a certificate or tls=none, and the current route has one of them.
  if (!gainsLogin && (isPlain || !isSecured)) return route;
  const source = namesCertificate(route) ? {} : { certSecret, keySecret, tls };
  const merged = { ...route, ...source };
  if (merged.tls === RouteConfig_Tls.NONE) return { ...merged, http };
  if (isPlain) return route.http === RouteConfig_Http.ALLOW ? { ...merged, http: RouteConfig_Http.AUTO } : merged;
  return route.http === RouteConfig_Http.ALLOW || http === RouteConfig_Http.REDIRECT ? { ...merged, http } : merged;
}

/** Every source but ACME gives a certificate at once. */
function namesIssuedCertificate(route: RouteConfig): boolean {
  return namesCertificate(route) && route.tls !== RouteConfig_Tls.ACME;
}

/** The earlier tasks may not listen on the route's port, so it gets that of the route that would have its requests. */
function stillServed({ host, route }: Site, fallback: RouteConfig): RouteConfig {
  const { port, protocol } = isRedirect(route) || isRedirect(fallback) ? route : fallback;
  return { ...route, hosts: [host], port, protocol };
}

function movedTo({ host, route: { options, path } }: Site, route: RouteConfig): RouteConfig {
  const exact = options?.exact === true;
  const hasOptions = exact || route.options !== undefined;
  return {
    ...route,
    hosts: [host],
    path,
    options: hasOptions ? RouteOptions.create({ ...route.options, exact }) : undefined,
  };
}

/** Adds a route, or its hosts to one that is otherwise equal. */
function join(routes: RouteConfig[], route: RouteConfig): void {
  const at = routes.findIndex((each) => equalValues({ ...each, hosts: route.hosts }, route));
  const same = routes[at];
  if (same === undefined) routes.push(route);
  else routes[at] = { ...same, hosts: [...same.hosts, ...route.hosts] };
}
