// Finds what keeps one node from serving its routes.

import { type ListRoutesDeps, listRoutes } from "../../mechanisms/routing/list.ts";
import type { Problem } from "./run.ts";

/** A route that other routers also fail to serve is not this node's problem. */
export function routeProblems(deps: ListRoutesDeps, nodeId: string): readonly Problem[] {
  const pages = [...listRoutes(deps, { serviceIds: [] })];
  const router = pages[0]?.routers.find((each) => each.nodeId === nodeId);
  if (router === undefined) return [];
  if (router.error !== "") return [{ key: "router", text: `its router fails: ${router.error}` }];
  const routes = pages.flatMap((page) => page.routes);
  if (routes.length > 0 && routes.every(({ pendingNodeIds }) => pendingNodeIds.includes(nodeId)))
    return [{ key: "routes", text: "it does not serve its routes" }];
  return routes.flatMap(({ id, failures: [first, ...others] }) =>
    first?.nodeId === nodeId && others.length === 0
      ? { key: `route/${id}`, text: `a route fails: ${first.message}` }
      : [],
  );
}
