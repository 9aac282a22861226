// Clients of 0.3.0 know routes but not their options, so they drop those when they write a spec back. A client shows
// that it knows options by sending at least one message of them, which may be empty. An empty one is never stored.

import { equalValues } from "../../base/equal.ts";
import { preconditionError } from "../../base/errors.ts";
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

export function hasOptions(list: RouteList | undefined): boolean {
  return list?.routes.some(({ options }) => options !== undefined) === true;
}

/** Returns the routes to store. Throws FailedPrecondition if an older client changes routes that have options. */
export function keptRoutes(
  requested: RouteList | undefined,
  { stored }: { readonly stored: RouteList | undefined },
): RouteList | undefined {
  if (requested === undefined) return stored;
  const { routes } = requested;
  if (routes.length === 0) return undefined;
  if (hasOptions(requested))
    return { routes: routes.map((route) => (equalValues(route.options, RouteOptions.create()) ? bare(route) : route)) };
  if (!hasOptions(stored)) return requested;
  if (equalValues(routes, stored?.routes.map(bare))) return stored;
  throw preconditionError(
    "the service's routes have options that this client would remove: change them with tsswarm 0.4.0 or later",
  );
}

function bare(route: RouteConfig): RouteConfig {
  return { ...route, options: undefined };
}
