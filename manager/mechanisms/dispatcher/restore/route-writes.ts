// Gives a restored backup's routes the protection that a router reports from the lost cluster, before any node serves
// them.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { ProtectionInUse, ReportedRoute } from "../../../../proto/gen/dispatcher.ts";
import { Cluster, Service } from "../../../../proto/gen/objects.ts";
import { type RouteConfig, RouteConfig_Http, RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { admitsNoMore } from "../../../../proto/model/routes/protection.ts";
import { clusterRoutesOf, optionFile, routeName, routesOf, siteNames } from "../../../../proto/model/routes/routes.ts";
import { routeProblem } from "../../../../proto/model/routes/validate.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { routerConfigOf } from "../../routing/entries.ts";
import { withoutNewBypasses } from "../../routing/protection/bypasses.ts";
import { type Mode, keptAllowList, withProtection } from "../../routing/protection/kept.ts";
import { type LoginPages, asksForLogin, loginPagesIn } from "../../routing/protection/plain-logins.ts";
import { awaitedRouters } from "../../routing/protection/restored.ts";
import { sitesIn } from "../../routing/protection/successions.ts";
import { isRouter } from "../../routing/stored-routes.ts";
import { addRevision, revisionsOf } from "../../../persistence/store/revisions.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import type { Write } from "../batch-writer.ts";
import { keepPasswords } from "./passwords.ts";

type Reported = ReportedRoute & { readonly config: RouteConfig };
type Served = Pick<ProtectionInUse, "changedAtMs" | "routes">;

/** The clocks of the node and of the manager that made the backup may differ. */
const SKEW_MS = 3_600_000;
/**
 * Without a hold, a report counts as late this long after the first one. Users may have ended protection on purpose by
 * then, so a late report changes only the routes that no user has set since the restore.
 */
const REPORTS_MS = 300_000;
const ACTION = "protection kept after a restore";

/**
 * Whether the reported protection may be newer than the backup. A node that has been down since before the backup knows
 * only protection that users have since ended or replaced.
 */
export function isNews(changedAtMs: number, { knownAtMs }: { readonly knownAtMs: number }): boolean {
  return changedAtMs > knownAtMs - SKEW_MS;
}

/** A router may be compromised, so its report only narrows what routes admit. Reports from other nodes are ignored. */
export function reportedRouteWrites(
  view: ReadTx,
  { nodeId, ...served }: Served & { readonly nodeId: string },
  nowMs: number,
): readonly Write[] {
  const restored = view.clusters.all()[0]?.restoredProtection;
  if (restored === undefined || !isRouterId(view, nodeId) || !isNews(served.changedAtMs, restored)) return [];
  const firstAtMs = restored.routesReportedAtMs;
  if (restoreHoldOf(view) !== undefined || firstAtMs === 0 || nowMs <= firstAtMs + REPORTS_MS)
    return routeWrites(view, served, "narrow");
  // The report is late. The dashboard's route has no history that would show whether a user has changed it, so it is
  // left alone.
  const routes = served.routes.filter(({ isDashboard }) => !isDashboard);
  return routeWrites(view, { ...served, routes }, "narrow", (service) => hasRestoredRoutes(view, service, restored));
}

/** False once a user has set the service's routes, and if its history no longer reaches back to the restore. */
function hasRestoredRoutes(view: ReadTx, { id }: NormalizedService, since: { readonly restoredAtMs: number }): boolean {
  return revisionsOf(view, id).every(
    ({ action, meta, spec }, index, all) =>
      meta.createdAtMs <= since.restoredAtMs ||
      action === ACTION ||
      equalValues(spec.routes, all[index + 1]?.spec.routes),
  );
}

/** Write it before an unreported node becomes ready, or routes that are served would wait for that node again. */
export const noteEndOfWait: Write = (tx) => {
  const [cluster] = tx.clusters.all();
  const before = cluster?.restoredProtection;
  if (cluster === undefined || before?.isRouterWaitOver !== false || awaitedRouters(tx).length > 0) return 0;
  tx.clusters.update({ ...cluster, restoredProtection: { ...before, isRouterWaitOver: true } });
  return Cluster.encode(cluster).finish().byteLength;
};

/** Write it after the node's routes and encryption, because it ends the wait for them. */
export function protectionReported(nodeId: string): Write {
  return (tx) => {
    const [cluster] = tx.clusters.all();
    const before = cluster?.restoredProtection;
    if (cluster === undefined || before?.unreportedNodeIds.includes(nodeId) !== true) return 0;
    const restoredProtection = {
      ...before,
      unreportedNodeIds: before.unreportedNodeIds.filter((id) => id !== nodeId),
      routesReportedAtMs: before.routesReportedAtMs || (isRouterId(tx, nodeId) ? tx.atMs : 0),
      isEncryptionKnown: true,
    };
    tx.clusters.update({ ...cluster, restoredProtection });
    return Cluster.encode(cluster).finish().byteLength;
  };
}

function isRouterId(view: ReadTx, nodeId: string): boolean {
  const node = view.nodes.get(nodeId);
  return node !== undefined && isRouter(node, routerConfigOf(view).constraints);
}

export function routeWrites(
  view: ReadTx,
  { changedAtMs, routes: all }: Served,
  mode: Mode,
  isAffected: (service: NormalizedService) => boolean = () => true,
): readonly Write[] {
  const [dashboard] = all.flatMap(({ config, isDashboard }) => (isDashboard && config ? { ...config, port: 1 } : []));
  const reported = all.filter(
    (each): each is Reported => !each.isDashboard && each.config !== undefined && !routeProblem(each.config),
  );
  const secured = new Set(reported.flatMap(({ securedHosts }) => securedHosts));
  const pages = loginPagesIn(view);
  const sites = reported.flatMap((each) =>
    sitesIn({ name: each.serviceName, routes: { routes: [storedForm(view, each, pages)] } }),
  );
  // A service must not gain a site twice, or one of the cluster's own.
  const byName = new Map(sites.map((site) => [site.name, site]));
  for (const name of clusterRoutesOf(routerConfigOf(view)).flatMap(siteNames)) byName.delete(name);
  const services = reported.length === 0 ? [] : view.services.byState("routed");
  const current = { sites: [...byName.values()], mode, hasCertificate: (host: string) => secured.has(host) };
  const specs = withProtection(
    view,
    services.map(({ spec }) => spec),
    current,
  );
  const passwords = new Map(reported.map(({ config, htpasswd }) => [optionFile(config, "secret"), htpasswd]));
  const atSite = new Map(reported.flatMap(({ config, htpasswd }) => siteNames(config).map((at) => [at, htpasswd])));
  const writes = services.flatMap((stored, index): readonly Write[] => {
    if (!isAffected(stored)) return [];
    const { id, spec: before } = stored;
    const spec = specs[index] ?? before;
    const stack = spec.labels[STACK_LABEL];
    const ofSecrets = routesOf(spec).flatMap((route): readonly Write[] => {
      const name = optionFile(route, "secret");
      // The router may know the route with another secret, whose passwords then narrow this one's.
      const htpasswd = passwords.get(name) ?? atSite.get(routeName(route)) ?? "";
      const isNamed = routesOf(before).some((each) => optionFile(each, "secret") === name);
      return name === "" ? [] : [(tx) => keepPasswords(tx, { name, stack, htpasswd, changedAtMs, isNamed }, mode)];
    });
    const ofService: Write = (tx) => {
      const service = tx.services.get(id);
      // A user has changed the routes since this write was planned, and that change is kept.
      if (service === undefined || !equalValues(service.spec.routes, before.routes)) return 0;
      const info = { id: `${id}-${service.revision}`, author: "tsswarm", action: ACTION };
      const kept = withoutNewBypasses({ ...service.spec, routes: spec.routes }, service.spec);
      const changed = addRevision(tx, { ...service, spec: kept }, info);
      tx.services.update(changed);
      return 2 * Service.encode(changed).finish().byteLength;
    };
    return spec === before ? ofSecrets : [...ofSecrets, ofService];
  });
  return dashboard === undefined || routeProblem(dashboard)
    ? writes
    : [...writes, (tx) => keepAllowList(tx, dashboard, mode)];
}

function storedForm(view: ReadTx, { config: route, serviceName }: Reported, pages: LoginPages): RouteConfig {
  // The leader sends a route that asks for a login with http=redirect in any case.
  if (asksForLogin(pages, serviceName, route))
    return route.http === RouteConfig_Http.REDIRECT ? { ...route, http: RouteConfig_Http.AUTO } : route;
  // A route whose certificate the backup lacks must not fall back to plain HTTP.
  const isLost = route.tls === RouteConfig_Tls.SECRET && view.secrets.byName(route.certSecret).length === 0;
  return isLost && route.http === RouteConfig_Http.AUTO ? { ...route, http: RouteConfig_Http.REDIRECT } : route;
}

function keepAllowList(tx: WriteTx, reported: RouteConfig, mode: Mode): number {
  const [cluster] = tx.clusters.all();
  const router = cluster?.spec.router;
  if (!cluster || !router?.dashboard || admitsNoMore(router.dashboard, { than: reported })) return 0;
  const dashboard = { ...router.dashboard, allow: keptAllowList(router.dashboard, { now: reported, mode }) };
  tx.clusters.update({ ...cluster, spec: { ...cluster.spec, router: { ...router, dashboard } } });
  return Cluster.encode(cluster).finish().byteLength;
}
