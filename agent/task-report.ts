// The report that this node sends to a manager restored from a backup: its tasks, with the network table entries that
// each depends on. Any of them may be missing from the backup.

import { type ProtectionInUse, ReportedRoute, type TaskReport } from "../proto/gen/dispatcher.ts";
import { Task } from "../proto/gen/objects.ts";
import { type KnownNetworks, encryptionInUse } from "../proto/model/network/protection.ts";
import type { NormalizedTask } from "../proto/model/objects.ts";
import { writesLocalVolume } from "../proto/model/restore.ts";
import { isTerminal } from "../proto/model/task/state.ts";

/** The manager rejects messages of 4 MiB. */
const PAGE_BYTES = 1_048_576;

/** Yields at least one page. */
export function* taskReport(
  tasks: readonly NormalizedTask[],
  table: KnownNetworks | undefined,
  protection?: ProtectionInUse,
): Generator<TaskReport, void, undefined> {
  let page: Task[] = [];
  let routes: ReportedRoute[] = [];
  let bytes = 0;
  for (const route of protection?.routes ?? []) {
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
  const nodes = [...(table?.nodes.values() ?? [])];
  yield { tasks: page, routes, nodes, more: false, ingressEncrypted, routesChangedAtMs: protection?.changedAtMs };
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
