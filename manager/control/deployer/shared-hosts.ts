// Keeps a deployer's new routes off the hosts that others serve. Browsers send a host's cookies and passwords to all of
// its paths, and a wildcard grant does not show that an admin meant two stacks to share one.

import { type RouteConfig, RouteConfig_Tls as Tls } from "../../../proto/gen/route-specs.ts";
import { DEFAULT_HOST, wildcardOf } from "../../../proto/model/routes/hosts.ts";
import { hasLogin, matchesPath, routesOf, siteName } from "../../../proto/model/routes/routes.ts";
import { specStillNeeded } from "../../../proto/model/service/working-spec.ts";
import { clusterRoutes } from "../../mechanisms/routing/certificates/own.ts";
import { sourceText } from "../../mechanisms/routing/claims.ts";
import { activeDeploymentSteps, liveServices } from "../../persistence/store/lookups.ts";
import { type Labelled, type Review, stackOf } from "./review.ts";

/** One host of a route. The cluster's own routes have no service. */
interface Site {
  readonly host: string;
  readonly route: RouteConfig;
  readonly service?: Labelled | undefined;
}

/** The sites before a request, by the wildcard of their hosts. One deploy can check thousands of routes. */
const SITES = new WeakMap<Review, ReadonlyMap<string, readonly Site[]>>();

export function checkSharedHost(review: Review, site: Site): void {
  const { host, route } = site;
  const near = sitesBefore(review).get(wildcardOf(host)) ?? [];
  const { mine = [], others = [] } = Object.groupBy(near, ({ service }) =>
    service !== undefined && review.owns(service) ? "mine" : "others",
  );
  const own = mine.filter((each) => each.host === host).map((each) => each.route);
  const isNew = !own.some((had) => siteName(host, had) === siteName(host, route));
  const setsCertificate = route.tls !== Tls.AUTO && !own.some((had) => sourceText(had) === sourceText(route));
  if (!isNew && !setsCertificate) return;
  // Requests that the user's routes already get are theirs to divide.
  const ownDepth = Math.max(-1, ...own.filter((had) => covers(had, route)).map(({ path }) => path.length));
  const closed = new Set(others.filter((other) => covers(other.route, route)).map((other) => other.host));
  for (const other of others) {
    const isSame = other.host === host;
    const isAbove = !isSame && isWildcardOf(other.host, site);
    const isBelow = !isSame && isWildcardOf(host, other);
    if (setsCertificate && (isSame || (isBelow && other.route.tls === Tls.AUTO)))
      requireNamed(review, other, { host: other.host, path: "" });
    if (!isNew) continue;
    // A wildcard gets the paths that a host's own routes leave.
    if (isBelow && ownDepth < 0 && !closed.has(other.host))
      requireNamed(review, other, { host: other.host, path: route.path });
    if (!isSame && !isAbove) continue;
    const takesRequests = covers(other.route, route) || (isAbove && matchesPath(route, other.route.path || "/"));
    const takesMore = ownDepth < 0 || (isSame && takesRequests && other.route.path.length > ownDepth);
    // A grant such as host=*.example.com also spells the name of the wildcard route, so it does not show that an admin
    // meant to share that route. Only a grant of exactly this host and path does.
    if (takesRequests && (hasLogin(other.route) || (takesMore && host.startsWith("*"))))
      requireExact(review, other, site);
    else if (takesMore && !(isAbove && isFallback(review, other)))
      requireNamed(review, other, { host, path: route.path });
  }
}

/** Includes the routes that another owner's unfinished update or deploy may yet write or restore. */
function sitesBefore(review: Review): ReadonlyMap<string, readonly Site[]> {
  const known = SITES.get(review);
  if (known !== undefined) return known;
  const { original } = review;
  const specs = [
    ...liveServices(original).flatMap((service) => [service.spec, specStillNeeded(service)]),
    ...activeDeploymentSteps(original)
      .flatMap(({ service, specBefore }) => [service, specBefore])
      .filter((spec) => spec !== undefined && !review.owns(spec)),
  ];
  const sitesOf = (routes: readonly RouteConfig[], service?: Labelled): readonly Site[] =>
    routes.flatMap((route) => route.hosts.map((host) => ({ host, route, service })));
  const all = [...sitesOf(clusterRoutes(original)), ...specs.flatMap((spec) => sitesOf(routesOf(spec ?? {}), spec))];
  const sites = Map.groupBy(all, ({ host }) => wildcardOf(host));
  SITES.set(review, sites);
  return sites;
}

function isWildcardOf(name: string, { host }: Site): boolean {
  return name !== DEFAULT_HOST && name === wildcardOf(host);
}

function covers(route: RouteConfig, { path }: Pick<RouteConfig, "path">): boolean {
  return route.options?.exact !== true && matchesPath(route, path);
}

/**
 * Whether the site is only a fallback: an admin who serves a wildcard outside any stack, and grants that wildcard,
 * means the deployer to take names under it.
 */
function isFallback({ user }: Review, { host, service }: Site): boolean {
  return (service && stackOf(service)) === undefined && user.spec.allow.includes(`host=${host}`);
}

function requireNamed(review: Review, other: Site, { host, path }: Readonly<Record<"host" | "path", string>>): void {
  const value = `${host}${path}`;
  if (review.user.spec.allow.some((grant) => `host=${value}/`.startsWith(`${grant}/`))) return;
  const owner = other.service === undefined ? "the cluster's routes" : `service ${other.service.name}`;
  review.missingGrant(`sharing the host ${host} with ${owner}`, { kind: "host", value });
}

function requireExact(review: Review, other: Site, { host, route }: Pick<Site, "host" | "route">): void {
  const value = `${host}${route.path}`;
  const what = `taking requests from the ${hasLogin(other.route) ? "restricted " : ""}route ${siteName(other.host, other.route)}`;
  if (host === DEFAULT_HOST || value === `${other.host}${other.route.path}`) review.adminOnly(what);
  else if (!review.user.spec.allow.includes(`host=${value}`)) review.missingGrant(what, { kind: "host", value });
}
