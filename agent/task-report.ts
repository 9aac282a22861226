// The report that this node sends to a manager restored from a backup: its tasks, with the network table entries that
// each depends on. Any of them may be missing from the backup.

import type { EncryptionInUse, TaskReport } from "../proto/gen/dispatcher.ts";
import type { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../proto/gen/networks.ts";
import { Task } from "../proto/gen/objects.ts";
import { hasEncryptedOption } from "../proto/model/network/encryption.ts";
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
}

/** Yields at least one page. */
export function* taskReport(
  tasks: readonly NormalizedTask[],
  table: KnownNetworks | undefined,
): Generator<TaskReport, void, undefined> {
  let page: Task[] = [];
  let bytes = 0;
  for (const task of tasks) {
    const reported = described(task, table);
    page.push(reported);
    bytes += Task.encode(reported).finish().byteLength;
    if (bytes < PAGE_BYTES) continue;
    yield { tasks: page, nodes: [], more: true };
    [page, bytes] = [[], 0];
  }
  const ingressEncrypted = encryptionInUse(table)?.dataPath;
  yield { tasks: page, nodes: [...(table?.nodes.values() ?? [])], more: false, ingressEncrypted };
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
