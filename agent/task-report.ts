// The report that this node sends to a manager restored from a backup: its tasks, with the network table entries that
// each depends on. Any of them may be missing from the backup.

import { ReportedRoute, type EncryptionInUse, type TaskReport } from "../proto/gen/dispatcher.ts";
import type { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../proto/gen/networks.ts";
import { Task } from "../proto/gen/objects.ts";
import { hasEncryptedOption } from "../proto/model/network/encryption.ts";
import type { CertificateEntry, RouteEntry } from "../proto/gen/routes.ts";
import type { NormalizedTask } from "../proto/model/objects.ts";
import { writesLocalVolume } from "../proto/model/restore.ts";
import { isTerminal } from "../proto/model/task/state.ts";

/** The manager rejects messages of 4 MiB. */
const PAGE_BYTES = 1_048_576;

export interface KnownNetworks {
  readonly networks: ReadonlyMap<string, NetworkEntry>;
  readonly nodes: ReadonlyMap<string, NodeEntry>;
  readonly services: ReadonlyMap<string, ServiceEntry>;
  readonly endpoints: ReadonlyMap<string, EndpointEntry>;
  readonly routing?: {
    readonly route: ReadonlyMap<string, RouteEntry>;
    readonly certificate: ReadonlyMap<string, CertificateEntry>;
  };
}

/** Yields at least one page. */
export function* taskReport(
  tasks: readonly NormalizedTask[],
  table: KnownNetworks | undefined,
): Generator<TaskReport, void, undefined> {
  let page: Task[] = [];
  let routes: ReportedRoute[] = [];
  let bytes = 0;
  // They are read before the first page is sent, because the restored manager's table replaces them.
  for (const route of servedRoutes(table)) {
    routes.push(route);
    bytes += ReportedRoute.encode(route).finish().byteLength;
    if (bytes < PAGE_BYTES) continue;
    yield { tasks: [], routes, nodes: [], more: true };
    [routes, bytes] = [[], 0];
  }
  for (const task of tasks) {
    const reported = described(task, table);
    page.push(reported);
    bytes += Task.encode(reported).finish().byteLength;
    if (bytes < PAGE_BYTES) continue;
    yield { tasks: page, routes, nodes: [], more: true };
    [page, routes, bytes] = [[], [], 0];
  }
  const ingressEncrypted = encryptionInUse(table)?.dataPath;
  yield { tasks: page, routes, nodes: [...(table?.nodes.values() ?? [])], more: false, ingressEncrypted };
}

export function encryptionInUse(table: KnownNetworks | undefined): EncryptionInUse | undefined {
  const tunnel = table?.nodes.values().find((node) => node.tunnel !== undefined)?.tunnel;
  const networks = [...(table?.networks.values() ?? [])].filter(({ encrypted }) => encrypted);
  if (tunnel === undefined && networks.length === 0) return undefined;
  return {
    dataPath: networks.some(({ ingress }) => ingress),
    networks: networks.filter(hasEncryptedOption).map(({ name }) => name),
    tunnelPort: tunnel?.port ?? 0,
  };
}

function servedRoutes(table: KnownNetworks | undefined): readonly ReportedRoute[] {
  const secured = new Set(
    table?.routing?.certificate.values().flatMap(({ chainPem, host }) => (chainPem ? [host] : [])),
  );
  return [...(table?.routing?.route.values() ?? [])].map(({ config, dashboard, resources, serviceName }) => ({
    serviceName,
    config,
    htpasswd: resources?.htpasswd ?? "",
    securedHosts: config?.hosts.filter((host) => secured.has(host)) ?? [],
    isDashboard: dashboard !== undefined,
  }));
}

function described(task: NormalizedTask, table: KnownNetworks | undefined): Task {
  if (isTerminal(task.status.state))
    return writesLocalVolume(task)
      ? { ...task, networks: [], kept: undefined }
      : { ...Task.create({ id: task.id }), status: task.status };
  const networks = task.networks.flatMap(({ networkId }) => table?.networks.get(networkId) ?? []);
  return {
    ...task,
    kept: { service: table?.services.get(task.serviceId), networks, createdAtMs: task.meta.createdAtMs },
  };
}
