// Translates the Traefik labels of a swarm into routes, and lists what has no equivalent. Routers are compared with each
// other, because a route also gets the requests of every longer path that has no route.

import { type WarningText, asWarning, reworded } from "../../../proto/base/warning.ts";
import { type RouteConfig, RouteConfig_Http, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { quoted } from "../../../proto/model/routes/hosts.ts";
import { hasLogin, routeName } from "../../../proto/model/routes/routes.ts";
import { printRoute } from "../../../proto/model/routes/text.ts";
import { routeProblem } from "../../../proto/model/routes/validate.ts";
import { type Candidate, type TraefikService, candidatesOf, definitionsOf } from "./routers.ts";
import { covers } from "./rule.ts";

export interface TraefikRoutes {
  readonly service: string;
  /** Values for `service update --route-add`, unquoted. */
  readonly routes: readonly string[];
  /** One line each: the label or setting that has no equivalent or needs a manual step, and why or what to do. */
  readonly unmatched: readonly WarningText[];
}

type Routed = Omit<Candidate, "route"> & { readonly route: RouteConfig };

/** Takes every service of the swarm, because routers can use the middlewares and ports of other services. */
export function traefikRoutes(services: readonly TraefikService[]): readonly TraefikRoutes[] {
  const all = services.flatMap(definitionsOf);
  const swarm = { all, services: services.map(({ name }) => name) };
  const found = all.flatMap((each) => (each.kind === "routers" ? candidatesOf(each, swarm) : []));
  const candidates = withoutExposure(found.filter(({ isRedirect }) => !isRedirect));
  const lines: { readonly owner: string; readonly text: WarningText }[] = [];
  const report = ({ router }: Candidate, text: string): void =>
    void lines.push({
      owner: router.owner,
      text: asWarning("migrate-route", `router ${quoted(router.name)}: ${text}`),
    });

  for (const each of found.filter(({ isRedirect, site }) => isRedirect && site.host !== undefined))
    if (!candidates.some(({ site }) => site.host === each.site.host))
      report(each, "no route, because it only redirects to HTTPS and no router serves its host");
  for (const each of candidates) if (typeof each.route === "string") report(each, `no route: ${each.route}`);

  const routed = candidates.filter((each): each is Routed => typeof each.route !== "string");
  routed.sort((a, b) => Number(b.isTls) - Number(a.isTls) || b.priority - a.priority);
  const routes: { readonly target: string; route: RouteConfig }[] = [];
  for (const [site, [first, ...others]] of Map.groupBy(routed, ({ route }) => routeName(route))) {
    if (first === undefined) continue;
    const { target, guards, site: own } = first;
    const twins = others.filter((each) => each.target === target && printRoute(each.route) === printRoute(first.route));
    for (const each of others.filter((other) => !twins.includes(other)))
      report(each, `no route: router ${quoted(first.router.name)} already has ${site}`);
    for (const each of [first, ...twins]) for (const note of each.notes) report(each, note);
    const sameHost = candidates.filter((each) => each.site.host === own.host);
    const isPlain = !sameHost.some(({ isTls }) => isTls);
    if (!first.isTls) report(first, "it has no TLS, so the route serves plain HTTP; check if its entry point adds TLS");
    const fallback = routed.find(
      (each) =>
        sameHost.includes(each) &&
        covers({ outer: each.site, inner: own }) &&
        guards.some((guard) => !each.guards.includes(guard)),
    );
    if (fallback !== undefined && own.isExact === false && own.path?.endsWith("/") === false)
      report(first, `Traefik also protects names such as ${own.path}.php; add a route for each that exists`);

    const allowsHttp = [first, ...twins].some(({ isTls }) => !isTls);
    // A route that has a certificate never asks for a login over plain HTTP.
    const secure = hasLogin(first.route) ? RouteConfig_Http.REDIRECT : RouteConfig_Http.AUTO;
    const http = allowsHttp && !hasLogin(first.route) ? RouteConfig_Http.ALLOW : secure;
    const route = { ...first.route, ...(isPlain ? { tls: RouteConfig_Tls.NONE } : { http }) };
    const joined = (other: RouteConfig): RouteConfig => ({ ...other, hosts: [...other.hosts, ...route.hosts] });
    const similar = routes.find(
      (each) =>
        each.target === target &&
        printRoute({ ...each.route, hosts: route.hosts }) === printRoute(route) &&
        routeProblem(joined(each.route)) === undefined,
    );
    if (similar === undefined) routes.push({ target, route });
    else similar.route = joined(similar.route);
  }

  for (const { owner, kind, name } of all) {
    const isUnused = kind === "services" && !found.some((each) => each.target === owner || each.router.owner === owner);
    if (isUnused)
      lines.push({
        owner,
        text: asWarning("migrate-route", `service ${quoted(name)}: no router label uses it; write its route`),
      });
    if (kind !== "other") continue;
    const why = /\.(?:tcp|udp)$/.test(name)
      ? "publish a port instead"
      : "only Traefik v2 and v3 HTTP labels are translated";
    lines.push({ owner, text: asWarning("migrate-route", `labels ${quoted(name)}: ${why}`) });
  }
  return services
    .map(({ name }) => ({
      service: name,
      routes: routes.flatMap(({ target, route }) => (target === name ? printRoute(route) : [])).sort(),
      unmatched: [
        ...new Set(
          lines.flatMap(({ owner, text }) =>
            owner === name ? reworded(text, (each) => each.replace(/\p{Cc}/gu, " ")) : [],
          ),
        ),
      ],
    }))
    .filter((each) => each.routes.length + each.unmatched.length > 0);
}

/** Removes each route that would get requests that Traefik protects better. One removal can require another. */
function withoutExposure(candidates: readonly Candidate[]): readonly Candidate[] {
  for (let current = candidates; ;) {
    const previous = current;
    current = previous.map((open) => {
      const guarded =
        typeof open.route === "string" ? undefined : previous.find((each) => exposes({ open, guarded: each }));
      if (guarded === undefined) return open;
      return { ...open, route: `it would expose requests that router ${quoted(guarded.router.name)} may protect` };
    });
    if (current.every((each, index) => each === previous[index])) return current;
  }
}

function exposes({ open, guarded }: Readonly<Record<"open" | "guarded", Candidate>>): boolean {
  const { host = open.site.host } = guarded.site;
  if (host !== open.site.host || guarded.guards.every((guard) => open.guards.includes(guard))) return false;
  if (open.isTls && guarded.isHttpOnly) return false;
  const isOutranked = guarded.priority >= open.priority;
  const isInside = covers({ outer: guarded.site, inner: open.site });
  if (!covers({ outer: open.site, inner: guarded.site })) return isInside && isOutranked;
  // Priorities do not decide between routers of one host, because they may have different entry points.
  return (isInside || typeof guarded.route === "string") && (isOutranked || guarded.site.host !== undefined);
}
