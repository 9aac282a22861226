// Finds the routes that use a host name, and says when two of them conflict.

import { type RouteConfig, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isRedirect, routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { routeOptions } from "../../../proto/model/routes/text.ts";
import { clusterRoutes } from "./certificates/own.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface Claim {
  /** Undefined for a route of the cluster. */
  readonly service: NormalizedService | undefined;
  readonly route: RouteConfig;
}

/** The routes of the cluster and of live services that have exactly this host. */
export function claimsOn(view: ReadTx, host: string): readonly Claim[] {
  return [undefined, ...view.services.byRouteHost(host)].flatMap((service) =>
    (service === undefined ? clusterRoutes(view) : routesOf(service.spec))
      .filter(({ hosts }) => hosts.includes(host))
      .map((route) => ({ service, route })),
  );
}

export function ownerOf({ route, service }: Claim): string {
  return service === undefined ? clusterRouteTitle(route) : `service ${service.spec.name}`;
}

export function clusterRouteTitle(route: RouteConfig): string {
  return isRedirect(route) ? `the cluster's redirect ${routeName(route)}` : "the dashboard's route";
}

export function routedServices(view: ReadTx): readonly NormalizedService[] {
  return view.services.byState("routed");
}

/** A host has one certificate. A route that names no source uses that of the others. */
export function differInSource(route: RouteConfig, { other }: { readonly other: RouteConfig }): boolean {
  if (route.tls === RouteConfig_Tls.AUTO || other.tls === RouteConfig_Tls.AUTO) return false;
  return sourceText(route).toLowerCase() !== sourceText(other).toLowerCase();
}

/** "tls=internal" or "cert=a,key=b". */
export function sourceText(route: RouteConfig): string {
  return routeOptions(route)
    .filter(({ key }) => ["tls", "cert", "key"].includes(key))
    .map(({ key, value = "" }) => `${key}=${value}`)
    .join(",");
}
