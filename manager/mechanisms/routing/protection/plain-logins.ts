// Keeps a route with authentication from requesting credentials over plain HTTP. Routes with tls=none are exempt, as
// are those that already did so before an upgrade. Pure.

import { equalValues } from "../../../../proto/base/equal.ts";
import { RouteConfig, RouteConfig_Http, RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import type { RouteEntry } from "../../../../proto/gen/routes.ts";
import { isMigrated } from "../../../../proto/model/migrated.ts";
import { hasLogin } from "../../../../proto/model/routes/routes.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { liveRoutes } from "../stored-routes.ts";

/** Whether the route is served only over HTTPS because of its login. */
export function loginNeedsHttps(view: ReadTx, serviceId: string, route: RouteConfig): boolean {
  return hasLogin(route) && !mayAskInClear(view, serviceId, route);
}

export function mayAskInClear(view: ReadTx, serviceId: string, route: RouteConfig): boolean {
  if (route.tls === RouteConfig_Tls.NONE || !isMigrated(view, 5)) return true;
  const exempt = view.services.get(serviceId)?.plainLogins?.routes ?? [];
  return exempt.some((each) => equalValues(each, plainLoginOf(route)));
}

/**
 * By the name of an authentication service, the ports whose routes show its login page to the visitors of HTTPS routes.
 */
export type LoginPages = ReadonlyMap<string, readonly number[]>;

export function loginPagesIn(view: ReadTx): LoginPages {
  const used = view.services
    .byState("routed")
    .flatMap(liveRoutes)
    .flatMap(({ options, tls }) => (tls === RouteConfig_Tls.NONE ? [] : (options?.forwardAuth ?? [])));
  const byService = Map.groupBy(used, ({ service }) => service);
  return new Map(byService.entries().map(([name, all]) => [name, all.map(({ port }) => port)]));
}

export function asksForLogin(pages: LoginPages, serviceName: string, route: RouteConfig): boolean {
  return hasLogin(route) || pages.get(serviceName)?.includes(route.port) === true;
}

/** The settings that identify an exempt route. A change to any of them ends the exemption. */
export function plainLoginOf({ hosts, http, path, tls }: RouteConfig): RouteConfig {
  return { ...RouteConfig.create({ path, tls, http }), hosts };
}

/** Routers redirect such a route also while it has no certificate, so it is closed until it has one. */
export function withHttpsOnly(view: ReadTx, entry: RouteEntry, pages: LoginPages): RouteEntry {
  const { config, serviceId, serviceName } = entry;
  if (!config || !asksForLogin(pages, serviceName, config) || mayAskInClear(view, serviceId, config)) return entry;
  return { ...entry, config: { ...config, http: RouteConfig_Http.REDIRECT } };
}
