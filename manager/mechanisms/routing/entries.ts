// Converts stored objects to the network table entries that routers use. Pure.

import { equalValues } from "../../../proto/base/equal.ts";
import type { HttpEndpoint } from "../../../proto/gen/networks.ts";
import { type RouteTarget, RouterConfig } from "../../../proto/gen/route-specs.ts";
import type { CertificateEntry, RouteEntry, RouterEntry } from "../../../proto/gen/routes.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import { canaryShare, isCanaryTask } from "../../../proto/model/routes/canary.ts";
import type { NormalizedCertificate } from "../../../proto/model/routes/certificates.ts";
import { servesOpenPorts } from "../../../proto/model/routes/closed-ports.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { DEFAULT_HOST, isInDomain } from "../../../proto/model/routes/hosts.ts";
import { isInMaintenanceMode, clusterRoutesOf, isRedirect, taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import { listenersOf } from "../../../proto/model/routes/targets.ts";
import { isCompleted, isRollback, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { sameButPlacement } from "../../../proto/model/task/version.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { liveRoutes, routeId } from "./stored-routes.ts";

export const ROUTER_ID = "router";

/** Returns the cluster's settings with their defaults. */
export function routerConfigOf(view: Pick<ReadTx, "clusters">): RouterConfig {
  const stored = view.clusters.all()[0]?.spec.router;
  return { ...(stored ?? RouterConfig.create()), ...routerPorts(stored) };
}

export function routerEntry(view: ReadTx, config: RouterConfig, draining: boolean): RouterEntry {
  return {
    id: ROUTER_ID,
    config,
    draining,
    ...(restoreHoldOf(view) && { restoreHeld: true }),
    ...(opensFirewall(view, config) && { opensFirewall: true }),
  };
}

export function opensFirewall(view: ReadTx, { behindFirewall }: RouterConfig): boolean {
  return behindFirewall !== true && isMigrated(view, 5);
}

export function routeEntries(service: NormalizedService): readonly RouteEntry[] {
  return liveRoutes(service).map((config) => ({
    id: routeId(service.id, config),
    serviceId: service.id,
    serviceName: service.spec.name,
    config,
    ...canaryFields(service),
    holdsRequests:
      !isRedirect(config) && (service.spec.autoscale?.min === 0 || isUpdateInProgress(service.updateStatus)),
    ...(isInMaintenanceMode(service, config) && { maintenance: true }),
  }));
}

export function clusterEntries(router: RouterConfig): readonly RouteEntry[] {
  const rest = { serviceId: "", serviceName: "", canaryShare: 0, holdsRequests: false };
  return clusterRoutesOf(router).map((config) => ({ id: routeId("", config), config, ...rest }));
}

/** Returns undefined if no route uses the certificate. */
export function certificateEntry(certificate: NormalizedCertificate): CertificateEntry | undefined {
  const { chainPem, challengeResponse, challengeToken, host, id, keyPem, unusedSinceMs } = certificate;
  return unusedSinceMs === 0 ? { id, host, chainPem, keyPem, challengeToken, challengeResponse } : undefined;
}

/** A task whose routes are gone has no targets, but routers still report its open requests. */
export function httpEndpoint(task: NormalizedTask, service: NormalizedService | undefined): HttpEndpoint | undefined {
  if (task.routeTargets === undefined) return undefined;
  // A kept task's routes may be newer than the restored backup. Routers keep the routes that a task names.
  if (task.kept !== undefined && service?.pendingDelete !== true) {
    const named = task.routeTargets.targets.map((each) => ({ ...each, route: routeId(task.serviceId, each.route) }));
    const known = service === undefined ? [] : targetsOf(task, service);
    return { targets: [...new Map([...known, ...named].map((each) => [each.route, each])).values()], canary: false };
  }
  if (service === undefined) return { targets: [], canary: false };
  return { targets: targetsOf(task, service), canary: runsCanaryVersion(service, task) };
}

export function withoutClosedPorts(http: HttpEndpoint, task: NormalizedTask): HttpEndpoint {
  if (!servesOpenPorts(task)) return http;
  const closed = task.status.closedPorts?.ports ?? [];
  return { ...http, targets: http.targets.filter(({ port }) => !closed.includes(port)) };
}

function targetsOf(task: NormalizedTask, service: NormalizedService): readonly RouteTarget[] {
  const listeners = listenersOf(task, service);
  return liveRoutes(service).flatMap((route, index) => {
    const listener = listeners[index];
    if (listener === undefined) return [];
    return { route: routeId(service.id, route), port: listener.port, protocol: listener.protocol };
  });
}

/** Whether a change to a service can change `httpEndpoint` for its tasks. */
export function changesHttpEndpoints(
  before: NormalizedService | undefined,
  after: NormalizedService | undefined,
): boolean {
  if (!equalValues(liveRoutes(before), liveRoutes(after))) return true;
  if (!equalValues(before?.previousSpec?.routes, after?.previousSpec?.routes)) return true;
  return [before, after].some((service) => service?.updateStatus?.trafficCanary !== undefined);
}

/** What routers need to keep each visitor on one version, during a traffic canary and the update that follows it. */
function canaryFields(service: NormalizedService): Pick<RouteEntry, "canaryShare" | "promotedShare" | "canaryDomain"> {
  const [share, promotedShare] = [canaryShare(service), promotedShareOf(service)];
  if (share === 0 && promotedShare === undefined) return { canaryShare: 0 };
  const hosts = taskRoutesOf(service.spec).flatMap((route) => route.hosts.filter((host) => host !== DEFAULT_HOST));
  return { canaryShare: share, promotedShare, canaryDomain: commonDomain(hosts) };
}

function runsCanaryVersion(service: NormalizedService, task: NormalizedTask): boolean {
  if (promotedShareOf(service) === undefined) return isCanaryTask(service, task);
  return sameButPlacement(task.spec, service.spec.task);
}

function promotedShareOf({ updateStatus: status }: NormalizedService): number | undefined {
  return status?.canary !== 0 || isRollback(status) || isCompleted(status) ? undefined : status.trafficCanary?.share;
}

/** Undefined for a single name, and for names that share only a top-level domain. */
function commonDomain(hosts: readonly string[]): string | undefined {
  const [first = ""] = hosts;
  if (!first.startsWith("*") && hosts.every((host) => host === first)) return undefined;
  const labels = first.split(".").filter((label) => label !== "*");
  const domains = labels.slice(0, -1).map((_, index) => labels.slice(index).join("."));
  return domains.find((domain) => hosts.every((host) => isInDomain(host, { domain })));
}
