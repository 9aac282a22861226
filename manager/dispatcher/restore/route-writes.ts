// Gives a restored backup's routes the protection that a router reports from the lost cluster.

import { equalValues } from "../../../proto/base/equal.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { asUtf8 } from "../../../proto/base/text-file.ts";
import type { ReportedRoute } from "../../../proto/gen/dispatcher.ts";
import { Cluster, Service } from "../../../proto/gen/objects.ts";
import { type RouteConfig, RouteConfig_Http, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { FileSpec } from "../../../proto/gen/specs.ts";
import { parseHtpasswd } from "../../../proto/model/routes/htpasswd.ts";
import { admitsNoMore } from "../../../proto/model/routes/protection.ts";
import { optionFile, routesOf } from "../../../proto/model/routes/routes.ts";
import { routeProblem } from "../../../proto/model/routes/validate.ts";
import { fileReferences } from "../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { addFile, addVersion } from "../../control/secrets/stored.ts";
import { routerConfigOf } from "../../routing/entries.ts";
import { withProtection } from "../../routing/protection/kept.ts";
import { type LoginPages, asksForLogin, loginPagesIn } from "../../routing/protection/plain-logins.ts";
import { sitesIn } from "../../routing/protection/successions.ts";
import { isRouter } from "../../routing/stored-routes.ts";
import { addRevision } from "../../store/revisions.ts";
import type { ReadTx, WriteTx } from "../../store/tx.ts";
import type { Write } from "../batch-writer.ts";

type Reported = ReportedRoute & { readonly config: RouteConfig };

/** Only a router is believed, which could serve the routes without their protection in any case. */
export function routeWrites(
  view: ReadTx,
  { nodeId, restoredAtMs }: { readonly nodeId: string; readonly restoredAtMs: number },
  all: readonly ReportedRoute[],
): readonly Write[] {
  const node = view.nodes.get(nodeId);
  if (!node || !isRouter(node, routerConfigOf(view).constraints)) return [];
  const [dashboard] = all.flatMap(({ config, isDashboard }) => (isDashboard && config ? { ...config, port: 1 } : []));
  const reported = all.filter(
    (each): each is Reported => !each.isDashboard && each.config !== undefined && !routeProblem(each.config),
  );
  const secured = new Set(reported.flatMap(({ securedHosts }) => securedHosts));
  const pages = loginPagesIn(view);
  const sites = reported.flatMap((each) =>
    sitesIn({ name: each.serviceName, routes: { routes: [storedForm(view, each, pages)] } }),
  );
  const services = reported.length === 0 ? [] : view.services.byState("routed");
  const current = { sites, hasCertificate: (host: string) => secured.has(host) };
  const specs = withProtection(
    view,
    services.map(({ spec }) => spec),
    current,
  );
  const passwords = new Map(reported.map(({ config, htpasswd }) => [optionFile(config, "secret"), htpasswd]));
  const writes = services.flatMap(({ id, spec: before }, index): readonly Write[] => {
    const spec = specs[index] ?? before;
    const stack = spec.labels[STACK_LABEL];
    const secrets = [...new Set(routesOf(spec).map((route) => optionFile(route, "secret")))].filter(Boolean);
    const ofSecrets = secrets.map(
      (name): Write =>
        (tx) =>
          keepPasswords(tx, { name, stack, restoredAtMs, htpasswd: passwords.get(name) ?? "" }),
    );
    const ofService: Write = (tx) => {
      const service = tx.services.get(id);
      // Another router's report or a user has been faster.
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
    : [...writes, (tx) => keepAllowList(tx, dashboard)];
}

function storedForm(view: ReadTx, { config: route, serviceName }: Reported, pages: LoginPages): RouteConfig {
  // The leader sends a route that asks for a login with http=redirect in any case.
  if (asksForLogin(pages, serviceName, route))
    return route.http === RouteConfig_Http.REDIRECT ? { ...route, http: RouteConfig_Http.AUTO } : route;
  // A route whose certificate the backup lacks must not fall back to plain HTTP.
  const isLost = route.tls === RouteConfig_Tls.SECRET && view.secrets.byName(route.certSecret).length === 0;
  return isLost && route.http === RouteConfig_Http.AUTO ? { ...route, http: RouteConfig_Http.REDIRECT } : route;
}

interface Passwords {
  readonly name: string;
  readonly stack: string | undefined;
  readonly htpasswd: string;
  readonly restoredAtMs: number;
}

/** A router may not change a secret that tasks read, nor bring back a version that the backup or a user has superseded. */
function keepPasswords(tx: WriteTx, { htpasswd, name, restoredAtMs, stack }: Passwords): number {
  if (parseHtpasswd(htpasswd).kind !== "valid") return 0;
  const data = Buffer.from(htpasswd);
  const [file] = tx.secrets.byName(name);
  if (file !== undefined) {
    const versions = tx.fileVersions.byFile(file.id);
    if (versions.some(({ meta }) => meta.createdAtMs > restoredAtMs)) return 0;
    if (versions.some((version) => asUtf8(Buffer.from(version.data)).toString() === htpasswd)) return 0;
    const specs = tx.services.all().map(({ spec }) => spec);
    if (specs.some(({ task }) => fileReferences(task.container).some(({ id }) => id === file.id))) return 0;
    // A report must not turn another secret, such as a certificate, into a password file.
    if (!versions.some((each) => each.data.length === 0 || isPasswordFile(each.data))) return 0;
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

function isPasswordFile(data: Uint8Array): boolean {
  return parseHtpasswd(asUtf8(Buffer.from(data)).toString()).kind === "valid";
}

function keepAllowList(tx: WriteTx, reported: RouteConfig): number {
  const [cluster] = tx.clusters.all();
  const router = cluster?.spec.router;
  if (!cluster || !router?.dashboard || admitsNoMore(router.dashboard, { than: reported })) return 0;
  const dashboard = { ...router.dashboard, allow: reported.allow };
  tx.clusters.update({ ...cluster, spec: { ...cluster.spec, router: { ...router, dashboard } } });
  return Cluster.encode(cluster).finish().byteLength;
}
