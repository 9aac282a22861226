// Finds the routes of services and of the cluster, and names them.

import type { RouteConfig } from "../../gen/route-specs.ts";
import type { ServiceSpec } from "../../gen/specs.ts";

export function routesOf(spec: Partial<Pick<ServiceSpec, "routes">>): readonly RouteConfig[] {
  return spec.routes?.routes ?? [];
}

/** The first host and the path, which identify a route in messages and across updates: "shop.example.com/api". */
export function routeName({ hosts, path }: Pick<RouteConfig, "hosts" | "path">): string {
  return `${hosts[0] ?? ""}${path}`;
}
