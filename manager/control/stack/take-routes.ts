// Decides what another service of a stack must give up so that a service's routes and ports can be written. Its own
// step follows later, and writes what the file says.

import { RouteConfig_Tls, type RouteConfig, type RouterConfig } from "../../../proto/gen/route-specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { differInSource } from "../routes/claims.ts";
import { takenRouterPort } from "../routes/ports.ts";

export interface Taker {
  readonly spec: NormalizedServiceSpec;
  readonly router: RouterConfig | undefined;
}

export function takesRoutes({ router, spec }: Taker): boolean {
  return routesOf(spec).length > 0 || takenRouterPort(spec.endpoint.ports, router) !== undefined;
}

/** Returns the other service's spec without what conflicts with the taker's. */
export function withoutTakenRoutes(other: NormalizedServiceSpec, { router, spec }: Taker): NormalizedServiceSpec {
  if (takenRouterPort(spec.endpoint.ports, router) !== undefined) return { ...other, routes: undefined };
  const wanted = routesOf(spec);
  if (wanted.length === 0) return other;
  const routes = routesOf(other).flatMap((route) => remainder(route, wanted));
  const ports = other.endpoint.ports.filter((port) => takenRouterPort([port], router) === undefined);
  return { ...other, endpoint: { ...other.endpoint, ports }, routes: routes.length === 0 ? undefined : { routes } };
}

function remainder(route: RouteConfig, wanted: readonly RouteConfig[]): readonly RouteConfig[] {
  const on = (host: string): readonly RouteConfig[] => wanted.filter(({ hosts }) => hosts.includes(host));
  const hosts = route.hosts.filter((host) => !on(host).some(({ path }) => path === route.path));
  if (hosts.length === 0) return [];
  if (!hosts.flatMap(on).some((other) => differInSource(route, { other }))) return [{ ...route, hosts }];
  // Shared hosts follow the new source. The others keep theirs.
  const { following = [], own = [] } = Object.groupBy(hosts, (host) => (on(host).length > 0 ? "following" : "own"));
  return [
    { ...route, hosts: own },
    { ...route, hosts: following, tls: RouteConfig_Tls.AUTO, certSecret: "", keySecret: "" },
  ].filter((each) => each.hosts.length > 0);
}
