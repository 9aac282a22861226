// Gives a restored backup's routes the protection that a router reports from the lost cluster, before any node serves them.

import { equalValues } from "../../../proto/base/equal.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { asUtf8 } from "../../../proto/base/text-file.ts";
import type { ProtectionInUse, ReportedRoute } from "../../../proto/gen/dispatcher.ts";
import { Cluster, Service } from "../../../proto/gen/objects.ts";
import { type RouteConfig, RouteConfig_Http, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { FileSpec } from "../../../proto/gen/specs.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import { parseHtpasswd } from "../../../proto/model/routes/htpasswd.ts";
import { admitsNoMore } from "../../../proto/model/routes/protection.ts";
import { clusterRoutesOf, optionFile, routeName, routesOf, siteNames } from "../../../proto/model/routes/routes.ts";
import { routeProblem } from "../../../proto/model/routes/validate.ts";
import { fileReferences } from "../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { addFile, addVersion, currentVersion } from "../../control/secrets/stored.ts";
import { routerConfigOf } from "../../routing/entries.ts";
import { type Mode, NO_USERS, keptAllowList, withProtection } from "../../routing/protection/kept.ts";
import { type LoginPages, asksForLogin, loginPagesIn } from "../../routing/protection/plain-logins.ts";
import { sitesIn } from "../../routing/protection/successions.ts";
import { isRouter } from "../../routing/stored-routes.ts";
import { addRevision } from "../../store/revisions.ts";
import type { ReadTx, WriteTx } from "../../store/tx.ts";
import type { Write } from "../batch-writer.ts";

type Reported = ReportedRoute & { readonly config: RouteConfig };

/** The clocks of the node and of the manager that made the backup may differ. */
const SKEW_MS = 3_600_000;
/** Without a hold, reports count for this long after the first. A later one could undo what a user has changed since. */
const REPORTS_MS = 300_000;
/** Begins the password files that reports write. A later report narrows them, but not a user's. */
const REPORTED = "# The passwords on which the restored backup and the routers agree.\n";

/** A node that has been down since before the backup knows only protection that users have ended or replaced. */
export function isNews(changedAtMs: number, { knownAtMs }: { readonly knownAtMs: number }): boolean {
  return changedAtMs > knownAtMs - SKEW_MS;
}

/** A router may be compromised, so its report only narrows what routes admit. Other nodes have no say. */
export function reportedRouteWrites(
  view: ReadTx,
  nodeId: string,
  { changedAtMs, routes }: Pick<ProtectionInUse, "changedAtMs" | "routes">,
): readonly Write[] {
  const restored = view.clusters.all()[0]?.restoredProtection;
  if (restored === undefined || !isRouterId(view, nodeId) || !isNews(changedAtMs, restored)) return [];
  const firstAtMs = restored.routesReportedAtMs;
  const isLate = (tx: WriteTx): boolean =>
    restoreHoldOf(tx) === undefined && firstAtMs > 0 && tx.atMs > firstAtMs + REPORTS_MS;
  return routeWrites(view, routes, "narrow").map((write) => (tx) => (isLate(tx) ? 0 : write(tx)));
}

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

export function routeWrites(view: ReadTx, all: readonly ReportedRoute[], mode: Mode): readonly Write[] {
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
  const writes = services.flatMap(({ id, spec: before }, index): readonly Write[] => {
    const spec = specs[index] ?? before;
    const stack = spec.labels[STACK_LABEL];
    const ofSecrets = routesOf(spec).flatMap((route): readonly Write[] => {
      const name = optionFile(route, "secret");
      // The router may know the route with another secret, whose passwords then narrow this one's.
      const htpasswd = passwords.get(name) ?? atSite.get(routeName(route)) ?? "";
      return name === "" ? [] : [(tx) => keepPasswords(tx, { name, stack, htpasswd }, mode)];
    });
    const ofService: Write = (tx) => {
      const service = tx.services.get(id);
      // A user has been faster.
      if (service === undefined || !equalValues(service.spec.routes, before.routes)) return 0;
      const info = { id: `${id}-${service.revision}`, author: "tsswarm", action: "protection kept after a restore" };
      const changed = addRevision(tx, { ...service, spec: { ...service.spec, routes: spec.routes } }, info);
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

/** A router may not change a secret that tasks read, nor bring back a version that the backup has superseded. */
function keepPasswords(
  tx: WriteTx,
  { htpasswd, name, stack }: { readonly htpasswd: string; readonly name: string; readonly stack: string | undefined },
  mode: Mode,
): number {
  if (parseHtpasswd(htpasswd).kind !== "valid") return 0;
  let data = Buffer.from(mode === "narrow" ? REPORTED + htpasswd : htpasswd);
  const [file] = tx.secrets.byName(name);
  if (file !== undefined) {
    const versions = tx.fileVersions.byFile(file.id);
    if (versions.some((version) => asUtf8(Buffer.from(version.data)).toString() === htpasswd)) return 0;
    const specs = tx.services.all().map(({ spec }) => spec);
    if (specs.some(({ task }) => fileReferences(task.container).some(({ id }) => id === file.id))) return 0;
    // A report must not turn another secret, such as a certificate, into a password file.
    if (!versions.some((each) => each.data.length === 0 || usersIn(each.data).size > 0)) return 0;
    if (mode === "narrow") {
      const current = currentVersion(tx, file);
      const restoredAtMs = tx.clusters.all()[0]?.restoredProtection?.restoredAtMs ?? 0;
      const isNew = current !== undefined && current.meta.createdAtMs > restoredAtMs;
      if (isNew && !Buffer.from(current.data).toString().startsWith(REPORTED)) return 0;
      const had = usersIn(current?.data);
      const reported = usersIn(data);
      const both = [...had].filter(([user, hash]) => reported.get(user) === hash);
      data = Buffer.from(REPORTED + (both.map(([user, hash]) => `${user}:${hash}\n`).join("") || NO_USERS));
      if (both.length === had.size || equalValues(current?.data, data)) return 0;
    }
  }
  const labels = stack !== undefined && name.startsWith(`${stack}_`) ? { [STACK_LABEL]: stack } : {};
  try {
    tx.nested(() => {
      if (file !== undefined) addVersion(tx, "secret", { id: file.id, spec: file.spec, data });
      else
        addFile(tx, "secret", {
          id: sha256Hex(`${name} ${tx.atMs}`).slice(0, 25),
          spec: FileSpec.create({ name, labels }),
          data,
        });
    });
    return data.length;
  } catch (error) {
    // The store has no room. Without its secret, a route admits nobody.
    if (isSwarmError(error)) return 0;
    throw error;
  }
}

function usersIn(data: Uint8Array = new Uint8Array()): ReadonlyMap<string, string> {
  const file = parseHtpasswd(asUtf8(Buffer.from(data)).toString());
  return file.kind === "valid" ? file.users : new Map();
}

function keepAllowList(tx: WriteTx, reported: RouteConfig, mode: Mode): number {
  const [cluster] = tx.clusters.all();
  const router = cluster?.spec.router;
  if (!cluster || !router?.dashboard || admitsNoMore(router.dashboard, { than: reported })) return 0;
  const dashboard = { ...router.dashboard, allow: keptAllowList(router.dashboard, { now: reported, mode }) };
  tx.clusters.update({ ...cluster, spec: { ...cluster.spec, router: { ...router, dashboard } } });
  return Cluster.encode(cluster).finish().byteLength;
}
