// Finds the routes that use a host name, and says when two of them conflict.

import { type RouteConfig, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { routeOptions } from "../../../proto/model/routes/text.ts";
import type { ReadTx } from "../../store/tx.ts";

export interface Claim {
  readonly service: NormalizedService;
  readonly route: RouteConfig;
}

/** The routes of live services that have exactly this host. */
export function claimsOn(view: ReadTx, host: string): readonly Claim[] {
  return view.services.byRouteHost(host).flatMap((service) =>
    routesOf(service.spec)
      .filter(({ hosts }) => hosts.includes(host))
      .map((route) => ({ service, route })),
  );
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
