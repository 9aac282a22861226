// A manager of 0.4.0 changes routes that have options only if the request has at least one message of options, which may
// be empty. Clients therefore send empty ones, which are never stored.

import { equalValues } from "../../base/equal.ts";
import { type RouteConfig, type RouteList, RouteOptions } from "../../gen/route-specs.ts";
import type { ServiceSpec } from "../../gen/specs.ts";

/** Returns a request for exactly these routes. */
export function explicitRoutes(routes: readonly RouteConfig[]): RouteList {
  return { routes: routes.map((route) => ({ ...route, options: route.options ?? RouteOptions.create() })) };
}

/** Returns the request that gives a stored spec these routes. */
export function withRoutes<T extends Pick<ServiceSpec, "routes">>(spec: T, routes: readonly RouteConfig[]): T {
  return { ...spec, routes: hasOptions(spec.routes) ? explicitRoutes(routes) : { routes } };
}

function hasOptions(list: RouteList | undefined): boolean {
  return list?.routes.some(({ options }) => options !== undefined) === true;
}

/** Returns the routes to store. An absent list keeps the stored ones. */
export function keptRoutes(
  requested: RouteList | undefined,
  { stored }: { readonly stored: RouteList | undefined },
): RouteList | undefined {
  if (requested === undefined) return stored;
  const { routes } = requested;
  if (routes.length === 0) return undefined;
  return { routes: routes.map((route) => (equalValues(route.options, RouteOptions.create()) ? bare(route) : route)) };
}

function bare(route: RouteConfig): RouteConfig {
  return { ...route, options: undefined };
}
