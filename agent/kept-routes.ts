// Keeps the routes of kept tasks working during a restore hold. The restored leader lacks routes that are newer than its
// backup, but those tasks still name them as targets, so a router goes on using the entries that it had. It
// also keeps a route whose protection the backup lacks. Pure.

import { type RouteConfig, RouteConfig_Tls } from "../proto/gen/route-specs.ts";
import type { RouteEntry } from "../proto/gen/routes.ts";
import { admitsNoMore } from "../proto/model/routes/protection.ts";
import { isRestricted, optionFile, siteName, siteNames } from "../proto/model/routes/routes.ts";
import type { RoutingTable } from "./router/types.ts";

/** A kept route takes precedence over the backup's routes for the same host and path. */
export function withKeptRoutes(table: RoutingTable, before: RoutingTable | undefined): RoutingTable {
  const gone = [...(before?.routes.values() ?? [])].filter(({ id }) => !table.routes.has(id));
  const exposed = before !== undefined && table.router?.restoreHeld === true ? lostProtection(table, { before }) : [];
  if (before === undefined || gone.length + exposed.length === 0) return table;
  const targeted = new Set(
    table.endpoints.values().flatMap(({ http }) => http?.targets.map(({ route }) => route) ?? []),
  );
  const kept = [...gone.filter(({ id }) => targeted.has(id)), ...exposed];
  const claims = new Set(kept.flatMap(claimsOf));
  const routes = [...table.routes.values()].filter((route) => !claimsOf(route).some((claim) => claims.has(claim)));
  const hosts = new Set(kept.flatMap(({ config }) => config?.hosts ?? []));
  for (const host of securedHosts(table)) hosts.delete(host);
  const certificates = before.certificates.entries().filter(([, { host }]) => hosts.has(host));
  return {
    ...table,
    routes: new Map([...routes, ...kept].map((route) => [route.id, route])),
    certificates: new Map([...table.certificates, ...certificates]),
  };
}

function lostProtection(table: RoutingTable, { before }: { readonly before: RoutingTable }): readonly RouteEntry[] {
  const restored = new Map(
    table.routes.values().flatMap((route) => claimsOf(route).map((claim) => [claim, route] as const)),
  );
  const [wasSecured, isSecured] = [securedHosts(before), securedHosts(table)];
  return [...before.routes.values()].filter(({ config: had, resources }) =>
    had?.hosts.some((host) => {
      const entry = restored.get(siteName(host, had));
      if (entry?.config === undefined) return isRestricted(had);
      const hasHttps = ({ tls }: RouteConfig, secured: ReadonlySet<string>): boolean =>
        tls !== RouteConfig_Tls.NONE && secured.has(host);
      return (
        !admitsNoMore(entry.config, { than: had }) ||
        (hasHttps(had, wasSecured) && !hasHttps(entry.config, isSecured)) ||
        (optionFile(had, "secret") !== "" && optionFile(entry.config, "secret") === "") ||
        (had.options?.forwardAuth !== undefined && entry.config.options?.forwardAuth === undefined) ||
        (Boolean(resources?.htpasswd) && !entry.resources?.htpasswd) ||
        (Boolean(resources?.forwardAuthRouteId) && !entry.resources?.forwardAuthRouteId)
      );
    }),
  );
}

function securedHosts({ certificates }: RoutingTable): ReadonlySet<string> {
  return new Set(certificates.values().flatMap(({ chainPem, host }) => (chainPem === "" ? [] : [host])));
}

function claimsOf({ config }: RouteEntry): readonly string[] {
  return config === undefined ? [] : siteNames(config);
}
