// Applies a node's task report after a restore. Tasks in the backup get their real status, or end if the node no longer
// has them. Tasks missing from the backup are stored as kept tasks. The writes are idempotent.

import { overlaps, parseIpRange } from "../../../../proto/base/ip.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { because } from "../../../../proto/base/reason.ts";
import type { NodeEntry, VirtualAddress } from "../../../../proto/gen/networks.ts";
import { Cluster, type NetworkAttachment, Node, Service, Task, TaskVolumes } from "../../../../proto/gen/objects.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { isEncrypted } from "../../../../proto/model/network/encryption.ts";
import { type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { restoreHoldOf, writesLocalVolume } from "../../../../proto/model/restore.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { withStatus } from "../../../../proto/model/task/times.ts";
import { KIND_NAMES } from "../../../persistence/store/kinds.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Write } from "../batch-writer.ts";
import { taskOrphaned, taskStatus } from "../node-writes.ts";

const UNKNOWN_NODES_MAX = 100;
const HOSTNAME_LENGTH_MAX = 255;

/** The writes are ordered so that an address is released before a kept task takes it. */
export function stateRestoreReportWrites(
  view: ReadTx,
  nodeId: string,
  reported: ReadonlyMap<string, Task>,
): readonly Write[] {
  const hold = restoreHoldOf(view);
  if (hold === undefined) return [];
  const stored = reportedFor(view, nodeId).flatMap((id) => view.tasks.byNode(id));
  const known = stored.flatMap((task): readonly Write[] => {
    const status = reported.get(task.id)?.status;
    if (status !== undefined)
      return [
        changed(task.id, (now) => (now.nodeId === nodeId ? now : withItsVolumes({ ...now, nodeId }))),
        // A node that was powered off reports its boot time as the task's end, but the task may have ended and been
        // replaced long before. So its end is dated just before the restore.
        changed(task.id, (now) =>
          isTerminal(status.state) && !isTerminal(now.status.state)
            ? { ...now, endedAtMs: hold.restoredAtMs - 1 }
            : now,
        ),
        taskStatus(nodeId, { taskId: task.id, status }),
      ];
    const outcome =
      task.nodeId === nodeId && nodeId !== hold.nodeId
        ? { message: "the task ended after the restored backup was made", why: because("ended-since-backup") }
        : { message: "its node was restored from a backup" };
    return [(tx) => taskOrphaned(task.id, { nowMs: tx.atMs, ...outcome })(tx)];
  });
  const kept = [...reported.values()]
    .map(normalizeTask)
    .filter((task) => (!isTerminal(task.status.state) || writesLocalVolume(task)) && !isTaken(view, task.id))
    .map((task) => keptTask(view, { ...task, nodeId }));
  const silent = hold.unreportedNodeIds.filter((id) => id !== nodeId);
  return [...known, ...releaseAddresses(view, kept, silent), ...kept.map(created)];
}

/** `nodes` lists the entries of the node's network table. */
export function nodeReported(nodeId: string, nodes: readonly NodeEntry[]): Write {
  return (tx) => {
    const [cluster] = tx.clusters.all();
    if (cluster?.restore === undefined) return 0;
    const done = reportedFor(tx, nodeId);
    const unknown = nodes
      .filter(({ hostname, id }) => hostname !== "" && tx.nodes.get(id) === undefined)
      .map(({ hostname }) => sanitizeLine(hostname.slice(0, HOSTNAME_LENGTH_MAX)));
    const restore = {
      ...cluster.restore,
      unreportedNodeIds: cluster.restore.unreportedNodeIds.filter((id) => !done.includes(id)),
      unknownNodes: [...new Set([...cluster.restore.unknownNodes, ...unknown])].slice(0, UNKNOWN_NODES_MAX),
    };
    tx.clusters.update({ ...cluster, restore });
    return Cluster.encode({ ...cluster, restore }).finish().byteLength;
  };
}

/** Returns the ids of the nodes that this node's report covers. */
function reportedFor(view: ReadTx, nodeId: string): readonly string[] {
  const hold = restoreHoldOf(view);
  if (hold?.nodeId !== nodeId) return [nodeId];
  return [nodeId, ...hold.replacedNodeIds.filter((id) => hold.unreportedNodeIds.includes(id))];
}

function isTaken(view: ReadTx, id: string): boolean {
  return KIND_NAMES.some((kind) => view[`${kind}s`].get(id) !== undefined);
}

function keptTask(view: ReadTx, reported: NormalizedTask): NormalizedTask {
  const task = reported.serviceId === "" ? unidentified(view, reported) : reported;
  const cluster = view.clusters.all()[0]?.spec;
  const networks = (task.kept?.networks ?? [])
    .filter(({ id }) => view.networks.get(id) === undefined)
    .map((entry) => ({ ...entry, encrypted: entry.encrypted || isEncrypted(entry, cluster) }));
  // A task that was stopping continues to stop. A task that was waiting to start never ran, so there is nothing to
  // keep.
  const isWanted =
    wantsToRun(task.desiredState) &&
    task.desiredState !== TaskState.READY &&
    task.status.state !== TaskState.READY &&
    !isTerminal(task.status.state);
  const kept = { ...task, kept: { service: task.kept?.service, networks, createdAtMs: task.meta.createdAtMs } };
  if (isWanted) return withItsVolumes({ ...kept, desiredState: TaskState.RUNNING });
  // See `mayMoveHome`.
  return { ...kept, volumes: undefined, desiredState: writesLocalVolume(task) ? TaskState.SHUTDOWN : TaskState.REMOVE };
}

/** Moves the volume's home to the node that runs the task, regardless of the home in the backup. */
function withItsVolumes(task: NormalizedTask): NormalizedTask {
  if (!writesLocalVolume(task)) return task;
  return { ...task, volumes: { ...(task.volumes ?? TaskVolumes.create()), movesHome: true } };
}

/**
 * The agent uses this spec instead of its own when it stops the task, so the spec has the longest known grace period.
 */
function unidentified(view: ReadTx, { id, nodeId, status }: NormalizedTask): NormalizedTask {
  const stopGraceMs = view.services
    .all()
    .reduce<number>((most, { spec }) => Math.max(most, spec.task.container.stopGraceMs ?? 0), DEFAULTS.stopGraceMs);
  const networks = (status.container?.addresses ?? []).flatMap((address) => attachmentAt(view, address));
  const task = Task.create({ id, nodeId, serviceName: "unknown", spec: { container: { stopGraceMs } } });
  return normalizeTask({ ...task, status, networks });
}

function attachmentAt(view: ReadTx, address: string): readonly NetworkAttachment[] {
  const range = parseIpRange(address);
  const network = view.networks.all().find(({ ipam }) =>
    ipam.some(({ subnet }) => {
      const other = parseIpRange(subnet);
      return range !== undefined && other !== undefined && overlaps(range, other);
    }),
  );
  return network === undefined ? [] : [{ networkId: network.id, addresses: [address] }];
}

/**
 * Releases addresses that the lost manager reassigned to kept tasks from services, unreported nodes and their tasks.
 */
function releaseAddresses(view: ReadTx, kept: readonly NormalizedTask[], silentNodeIds: readonly string[]): Write[] {
  const keysOf = ({ addresses, networkId }: NetworkAttachment): string[] => addresses.map((at) => `${networkId}/${at}`);
  const taken = new Set(kept.flatMap(({ networks }) => networks.flatMap(keysOf)));
  const isFree = (network: NetworkAttachment): boolean => !keysOf(network).some((key) => taken.has(key));
  if (taken.size === 0) return [];
  const ingressId = view.networks.all().find(({ spec }) => spec.ingress)?.id ?? "";
  const isLost = ({ address, networkId }: VirtualAddress): boolean => !isFree({ networkId, addresses: [address] });
  const ofNodes = silentNodeIds
    .filter((id) => !isFree({ networkId: ingressId, addresses: view.nodes.get(id)?.ingressAddresses ?? [] }))
    .map((id): Write => (tx) => {
      const node = tx.nodes.get(id);
      if (node === undefined) return 0;
      tx.nodes.update({ ...node, ingressAddresses: [] });
      return Node.encode(node).finish().byteLength;
    });
  const ofServices = view.services
    .all()
    .filter(({ endpoint }) => endpoint?.virtualAddresses.some(isLost))
    .map(({ id }): Write => (tx) => {
      const service = tx.services.get(id);
      if (service?.endpoint === undefined) return 0;
      const virtualAddresses = service.endpoint.virtualAddresses.filter((each) => !isLost(each));
      tx.services.update({ ...service, endpoint: { ...service.endpoint, virtualAddresses } });
      return Service.encode(service).finish().byteLength;
    });
  const ofTasks = silentNodeIds
    .flatMap((id) => view.tasks.byNode(id))
    .filter(({ networks, status }) => !isTerminal(status.state) && !networks.every(isFree))
    .map(({ id }) => changed(id, (task) => ({ ...task, networks: task.networks.filter(isFree) })));
  return [...ofNodes, ...ofServices, ...ofTasks];
}

function created(task: NormalizedTask): Write {
  return (tx) => {
    if (restoreHoldOf(tx) === undefined || tx.tasks.get(task.id) !== undefined) return 0;
    tx.tasks.create(withStatus(task, task.status, tx.atMs));
    return Task.encode(task).finish().byteLength;
  };
}

function changed(id: string, change: (task: NormalizedTask) => NormalizedTask): Write {
  return (tx) => {
    const before = tx.tasks.get(id);
    const after = before && change(before);
    if (after === undefined || after === before) return 0;
    tx.tasks.update(after);
    return Task.encode(after).finish().byteLength;
  };
}
