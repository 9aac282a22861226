// Checks a service's routes against other routes, its networks and the published ports.

import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { HOST_DRIVER, NULL_DRIVER } from "../../../proto/model/network/driver.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { clusterRoutesOf, routesOf, siteName, taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import { routerConfigOf } from "../../mechanisms/routing/entries.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { claimsOn, differInSource, ownerOf, routedServices, sourceText } from "../../mechanisms/routing/claims.ts";
import { BESIDE, checkRouterPorts, takenRouterPort } from "./ports.ts";

/** Throws InvalidArgument. `id` is the service's own ID, and its networks are IDs. */
export function checkRouteConflicts(view: ReadTx, id: string, spec: NormalizedServiceSpec): void {
  const routes = routesOf(spec);
  const config = routerConfigOf(view);
  const port = takenRouterPort(spec.endpoint.ports, config);
  const isUsedByOthers = (): boolean =>
    clusterRoutesOf(config).length > 0 || routedServices(view).some((service) => service.id !== id);
  if (port !== undefined && (routes.length > 0 || isUsedByOthers()))
    throw fieldError(
      "endpoint.ports",
      `port ${port} cannot be published, because the routers listen on it: use a route instead, or ${BESIDE}`,
    );
  if (routes.length === 0) return;
  if (taskRoutesOf(spec).length > 0) checkNetworks(view, spec);
  // Once a service has routes, the check above keeps the ports free.
  if (routesOf(view.services.get(id)?.spec ?? {}).length === 0) checkRouterPorts(view, config, id);
  checkSites(view, { id, owner: `service ${spec.name}`, routes });
}

/** Throws InvalidArgument if a site or a host's certificate is taken. The cluster's redirects have no `id`. */
export function checkSites(
  view: ReadTx,
  { id, owner, routes }: { readonly id?: string; readonly owner: string; readonly routes: readonly RouteConfig[] },
): void {
  const config = routerConfigOf(view);
  for (const route of routes)
    for (const host of route.hosts) {
      if (config.dashboard?.hosts.includes(host) === true)
        throw fieldError("routes", `host ${host} is already in use by the dashboard: choose another`);
      const others = claimsOn(view, host).filter(({ service }) => service?.id !== id);
      const site = siteName(host, route);
      const holder = others.find((other) => siteName(host, other.route) === site);
      if (holder !== undefined)
        throw fieldError(
          "routes",
          `route ${site} is already in use by ${ownerOf(holder)}: choose another host or path, or remove that route first`,
        );
      for (const other of routes.filter(({ hosts }) => hosts.includes(host)))
        checkSameSource(route, { host, owner, other });
      for (const claim of others) checkSameSource(route, { host, owner: ownerOf(claim), other: claim.route });
    }
}

function checkSameSource(
  route: RouteConfig,
  { host, other, owner }: { readonly host: string; readonly owner: string; readonly other: RouteConfig },
): void {
  if (!differInSource(route, { other })) return;
  throw fieldError(
    "routes",
    `host ${host} has one certificate, but route ${host}${route.path} has ${sourceText(route)} and route ${host}${other.path} of ${owner} has ${sourceText(other)}: make them equal, or leave one out`,
  );
}

function checkNetworks(view: ReadTx, { task }: NormalizedServiceSpec): void {
  for (const { target } of task.networks) {
    const { driver, name = "" } = view.networks.get(target)?.spec ?? {};
    if (driver === HOST_DRIVER || driver === NULL_DRIVER)
      throw fieldError("routes", `a service on network ${name} cannot have routes, because routers cannot reach it`);
  }
}
