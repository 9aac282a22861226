// Serves the views of routes. History has the routes of services, but not the state of routers and certificates.

import { routesOf, siteNames } from "../../../../proto/model/routes/routes.ts";
import { type Routing, routingOf } from "../../../client/queries/routes.ts";
import type { RouteViews } from "../../api/routes.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import type { ViewContext, ViewHandlers } from "../handlers.ts";
import { currentRoutes, storedRoutes } from "./routes/rows.ts";
import { requireService } from "./find.ts";

export const ROUTE_VIEWS: ViewHandlers<RouteViews> = {
  routes: {
    throttleMs: 2_000,
    everyMs: 5_000,
    load: async (context, { service = "" }) => {
      const { snapshot } = context;
      const chosen = service === "" ? undefined : requireService(snapshot, service);
      const found = await listRoutes(context, chosen === undefined ? [] : [chosen.id]);
      if (found !== undefined) return currentRoutes(found, snapshot.services);
      return storedRoutes(chosen === undefined ? [...snapshot.services.values()] : [chosen]);
    },
  },
  siteUrls: {
    throttleMs: 2_000,
    everyMs: 10_000,
    dependsOn: ({ services }) => [
      services
        .values()
        .flatMap(({ spec }) => routesOf(spec).flatMap(siteNames))
        .toArray()
        .join(),
    ],
    load: async (context) => {
      const found = hasRoutes(context.snapshot) ? await listRoutes(context, []) : undefined;
      const routes = found === undefined ? [] : currentRoutes(found).routes;
      return routes.filter(({ url }) => url !== "").map(({ name, url }) => [name, url] as const);
    },
  },
};

function hasRoutes({ services }: Snapshot): boolean {
  return services.values().some(({ spec }) => routesOf(spec).length > 0);
}

/** Undefined for a past time. */
async function listRoutes(
  { control, isPast, signal }: ViewContext,
  serviceIds: readonly string[],
): Promise<Routing | undefined> {
  if (isPast) return undefined;
  return routingOf(await Array.fromAsync(control.listRoutes({ serviceIds }, { signal })));
}
