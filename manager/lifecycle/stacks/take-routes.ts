// Decides what another service of a stack must give up so that a service's routes and ports can be written. Its own
// step follows later, and writes what the file says.

import { RouteConfig_Tls, type RouteConfig } from "../../../proto/gen/route-specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { routesOf, siteName } from "../../../proto/model/routes/routes.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { differInSource } from "../../mechanisms/routing/claims.ts";
import { takenRouterPort } from "../routes/ports.ts";

/** Returns the other service's spec without what conflicts. */
export type Yield = (otherId: string, spec: NormalizedServiceSpec) => NormalizedServiceSpec;

/**
 * Returns undefined if `taker` has neither routes nor a port of the routers. The function returns its spec itself for
 * an unaffected service, and is cheap then, because it is called for every pair of services.
 */
export function yieldTo(view: ReadTx, taker: NormalizedServiceSpec): Yield | undefined {
  const router = view.clusters.all()[0]?.spec.router;
  if (takenRouterPort(taker.endpoint.ports, router) !== undefined)
    return (_, spec) => (spec.routes === undefined ? spec : { ...spec, routes: undefined });
  const wanted = routesOf(taker);
  if (wanted.length === 0) return undefined;
  const rivals = new Set(
    wanted.flatMap(({ hosts }) => hosts.flatMap((host) => view.services.byRouteHost(host))).map(({ id }) => id),
  );
  return (otherId, spec) => {
    const ports = spec.endpoint.ports.filter((port) => takenRouterPort([port], router) === undefined);
    if (!rivals.has(otherId) && ports.length === spec.endpoint.ports.length) return spec;
    const routes = routesOf(spec).flatMap((route) => remainder(route, wanted));
    return { ...spec, endpoint: { ...spec.endpoint, ports }, routes: routes.length === 0 ? undefined : { routes } };
  };
}

function remainder(route: RouteConfig, wanted: readonly RouteConfig[]): readonly RouteConfig[] {
  const on = (host: string): readonly RouteConfig[] => wanted.filter(({ hosts }) => hosts.includes(host));
  const hosts = route.hosts.filter(
    (host) => !on(host).some((other) => siteName(host, other) === siteName(host, route)),
  );
  if (hosts.length === 0) return [];
  if (!hosts.flatMap(on).some((other) => differInSource(route, { other }))) return [{ ...route, hosts }];
  // Shared hosts follow the new source. The others keep theirs.
  const { following = [], own = [] } = Object.groupBy(hosts, (host) => (on(host).length > 0 ? "following" : "own"));
  return [
    { ...route, hosts: own },
    { ...route, hosts: following, tls: RouteConfig_Tls.AUTO, certSecret: "", keySecret: "" },
  ].filter((each) => each.hosts.length > 0);
}
