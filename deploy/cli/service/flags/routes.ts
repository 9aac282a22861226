// The --route flag of services.

import type { RouteConfig } from "../../../../proto/gen/route-specs.ts";
import { withRoutes } from "../../../../proto/model/routes/kept-options.ts";
import { routeName, routesOf } from "../../../../proto/model/routes/routes.ts";
import { findSite, parseRoute, parseRouteName } from "../../../../proto/model/routes/text.ts";
import type { ListFlag } from "./types.ts";

export const ROUTES: ListFlag<RouteConfig> = {
  name: "route",
  type: "route",
  one: "a route",
  removedBy: "its first host and its path",
  help: "Send HTTP and HTTPS requests for a host name to a port of the tasks (HOST[/PATH]:PORT[,OPTION...])",
  parse: (text) => [parseRoute(text)],
  get: routesOf,
  set: withRoutes,
  key: routeName,
  select: (routes, text) => [findSite(text, routes, (route) => [routeName(route)]) ?? []].flat(),
  checkRemoval: (text) => void parseRouteName(text),
};
