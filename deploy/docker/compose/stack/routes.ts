// Converts a service's routes. Their certificates are secrets of the file.

import type { RouteList } from "../../../../proto/gen/route-specs.ts";
import { own } from "../location.ts";
import { routeOf, writtenRoutes } from "../schema/routes.ts";
import type { Service } from "../types.ts";
import { type StackScope, fullName } from "./scope.ts";

/** Never undefined, because an absent list would keep the service's current routes. */
export function routeListOf(service: Service, scope: StackScope): RouteList {
  const secretName = (key: string): string => (key === "" ? "" : fullName(scope, key, own(scope.model.secrets, key)));
  const routes = writtenRoutes(service)
    .map(routeOf)
    .map((route) => ({ ...route, certSecret: secretName(route.certSecret), keySecret: secretName(route.keySecret) }));
  return { routes };
}
