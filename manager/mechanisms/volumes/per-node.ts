// Applies the volume policy `wait` to a service whose replicas share a volume name, and so have a copy on each node.
// Replicas go to the nodes whose copies have data first. Only the first replica waits for such a node: once one has a
// node, the others may start anywhere. Read-only.

import { Mount_Type, Placement_Strategy, VolumePolicy } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { isGlobal } from "../../../proto/model/service/mode.ts";
import { TaskState, isServing, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { awaitsActivation, epochOf } from "../../../proto/model/volume/epoch.ts";
import {
  dataNameOf,
  declaredMount,
  isOnNode,
  rejectsMount,
  storageKindOf,
} from "../../../proto/model/volume/storage.ts";
import type { LoadBook } from "../placement/load-book.ts";
import { predecessorOf } from "../placement/standby.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId, isHome } from "./copies.ts";
import { whyBlocked } from "./epochs/blocked.ts";
import { externalCopiesFor } from "./external.ts";
import { rejoinedCopyOf } from "./rejoined.ts";
import { type Requirement, prefersWaiting, requirementsOf, withCopiesInUse } from "./requirements.ts";
import { type VolumeTask, hasStarted, mountsNamed, nextTaskOf, usesOf, writablePathsOf } from "./uses.ts";
import { servedCopiesFor } from "./host-paths/requirements.ts";

type Copies = readonly NormalizedVolumeCopy[];

/** The current copies with data of the task's volumes: the designated ones first, and then the oldest. */
export function copiesWithData(tx: ReadTx, service: NormalizedService, task: VolumeTask): Copies {
  const mounts = task.spec.container.mounts
    .map((mount) => declaredMount(service.spec, mount))
    .filter((mount) => isOnNode(mount) && !(mount.readOnly && storageKindOf(mount) === "host"));
  if (mounts.length === 0 || isGlobal(service.spec) || !prefersWaiting(tx, service)) return [];
  return mounts
    .flatMap((mount) => tx.volumes.byName(dataNameOf(mount, task)).filter((copy) => !rejectsMount(copy, mount)))
    .filter(({ hasData, shared, stale }) => hasData && !shared && !stale)
    .filter((copy) => isHome(copy) || awaitsActivation(copy) || !(whyBlocked(tx, copy) ?? rejoinedCopyOf(tx, copy)))
    .sort((a, b) => Number(isDesignated(b)) - Number(isDesignated(a)) || a.meta.createdAtMs - b.meta.createdAtMs);
}

/** The copies with data of the task's first volume that has any, unless another replica is on one. */
export function unusedData(tx: ReadTx, service: NormalizedService, task: VolumeTask): Copies {
  const all = copiesWithData(tx, service, task);
  const isUsed = all.some(({ nodeId }) => placedOn(tx, service, nodeId).some(({ slot }) => slot !== task.slot));
  return isUsed ? [] : all.filter(({ name }) => name === all[0]?.name);
}

/** Like `requirementsOf`, but includes the data that the first of several replicas waits for. */
export function awaitedData(tx: ReadTx, service: NormalizedService, task: VolumeTask): readonly Requirement[] {
  if (usesOf(service, task).length > 0) return requirementsOf(tx, service, task);
  const served = servedData(tx, service, task);
  if (served.length > 0) return served;
  const filled = unusedData(tx, service, task);
  const [first] = filled;
  if (first === undefined) return [];
  const { name } = first;
  const tasks = tx.tasks.byService(service.id);
  if (tasks.some((other) => other.slot !== task.slot && isPlaced(tx, other))) return [];
  const started = tasks.filter(hasStarted);
  // Tasks on several copies show that the replicas have spread. But if only one slot ever ran, a stale copy is just its
  // former home, and shows nothing.
  const hadSeveral = started.some(({ slot }) => slot !== started[0]?.slot);
  const hasSpread = started.some(({ nodeId }) => {
    const copy = tx.volumes.get(copyId({ name, nodeId }));
    return copy !== undefined && (copy.stale ? hadSeveral : !isDesignated(copy));
  });
  if (hasSpread || !isDesignated(first)) {
    // Replicas that ran on several nodes may use their copies only as caches, so by default none waits. But if all
    // tasks ran on one node, its copy has everything that the service wrote, and is waited for.
    const hasEverything = filled.some((copy) => started.every(({ nodeId }) => nodeId === copy.nodeId));
    const isPerNode = mountsNamed(service, task, name).some(({ volumePerNode }) => volumePerNode === true);
    const waits =
      service.spec.onVolumeUnavailable === VolumePolicy.WAIT || (started.length > 0 && hasEverything && !isPerNode);
    return waits ? [withCopiesInUse(tx, service, { name, copies: filled, isAmbiguous: false })] : [];
  }
  // Scaling down and redeploying delete the tasks that would show which copies the replicas made. So any copy that is
  // newer than the service's home counts as one of theirs.
  const sinceMs = first.homeOf.includes(service.spec.name) ? first.meta.createdAtMs : -Infinity;
  const copies = filled.filter((copy) => isDesignated(copy) || (isHome(first) && copy.meta.createdAtMs > sinceMs));
  return [{ name, copies, isAmbiguous: false }];
}

/** Replicas stay off the nodes that lack their file server or plugin, except those where they have written before. */
function servedData(tx: ReadTx, service: NormalizedService, task: VolumeTask): readonly Requirement[] {
  // A global task cannot go to another node, so global-external.ts decides for it.
  if (isGlobal(service.spec)) return [];
  const volumes = task.spec.container.mounts.flatMap(({ source, type }) => (type === Mount_Type.VOLUME ? source : []));
  return [...writablePathsOf(task, service.spec), ...new Set(volumes)].flatMap((name) => {
    const served = isHostPath(name)
      ? servedCopiesFor(tx, service, name)
      : externalCopiesFor(tx, { service, task }, name);
    const own = tx.volumes.byName(name).filter(({ hasData, shared, stale }) => hasData && !shared && !stale);
    return served.length === 0 ? [] : { name, copies: [...served, ...own], isAmbiguous: false };
  });
}

/** Returns the IDs of the nodes that each get a replica before any other does, out of those that `fits` accepts. */
export function firstChoices(
  tx: ReadTx,
  {
    book,
    service,
    task,
  }: { readonly book: LoadBook; readonly service: NormalizedService; readonly task: NormalizedTask },
  fits: (nodeId: string) => boolean,
): readonly string[] {
  const before = predecessorOf(tx, task);
  const isLeaving = (each: NormalizedTask): boolean =>
    tx.tasks.bySlot(each).some(({ desiredState, replaces }) => replaces === each.id && wantsToRun(desiredState));
  const isVacant = (nodeId: string): boolean => {
    if (book.get(nodeId)?.tasksOf(service.id) === 0) return true;
    // A standby waits only for its own predecessor, so it would overlap with another slot's.
    if (before === undefined || (task.desiredState === TaskState.READY && nodeId !== before.nodeId)) return false;
    return placedOn(tx, service, nodeId).every(isLeaving);
  };
  const copies = copiesWithData(tx, service, task);
  const vacant = copies.filter(({ missing, nodeId }) => !missing && isVacant(nodeId) && fits(nodeId));
  if (vacant.length === 0) return [];
  if (vacant.some(isDesignated)) return vacant.filter(isDesignated).map(({ nodeId }) => nodeId);
  const ids = vacant.map(({ nodeId }) => nodeId);
  const { preferences, strategy } = task.spec.placement;
  const isFirst = copies.every(({ nodeId }) => placedOn(tx, service, nodeId).every(isLeaving));
  if (!isFirst && (preferences.length > 0 || strategy !== Placement_Strategy.SPREAD)) return [];
  const [last] = tx.tasks
    .bySlot(task)
    .filter((each) => hasStarted(each) && ids.includes(each.nodeId))
    .sort((a, b) => b.generation - a.generation);
  if (last !== undefined) return [last.nodeId];
  return isFirst ? ids.slice(0, 1) : ids;
}

/**
 * The task that scaling down keeps: one on a designated copy, or else on any copy with data, even if it is stopped.
 * Among those, it is the serving one that has had its data longest.
 */
export function taskAtData(
  tx: ReadTx,
  service: NormalizedService,
  tasks: readonly NormalizedTask[],
): NormalizedTask | undefined {
  const byNode = new Map(tasks.toReversed().map((task) => [task.nodeId, task]));
  const used = copiesWithData(tx, service, nextTaskOf(service, 1)).filter(
    (copy) => byNode.has(copy.nodeId) && !isOnDownNode(tx, copy),
  );
  const sinceMs = (task: NormalizedTask): number =>
    Math.min(...tx.tasks.bySlot(task).flatMap(({ meta, nodeId }) => (nodeId === task.nodeId ? meta.createdAtMs : [])));
  const designated = used.filter(isDesignated);
  return (designated.length > 0 ? designated : used)
    .flatMap(({ nodeId }) => byNode.get(nodeId) ?? [])
    .sort((a, b) => Number(isServing(b)) - Number(isServing(a)) || sinceMs(a) - sinceMs(b))[0];
}

/** A home, or a copy that was restored or moved to its node. */
function isDesignated(copy: NormalizedVolumeCopy): boolean {
  return isHome(copy) || epochOf(copy) > 0;
}

function placedOn(tx: ReadTx, service: NormalizedService, nodeId: string): readonly NormalizedTask[] {
  return tx.tasks.byNode(nodeId).filter((task) => task.serviceId === service.id && isPlaced(tx, task));
}

function isPlaced(tx: ReadTx, task: NormalizedTask): boolean {
  const { state } = task.status;
  return wantsToRun(task.desiredState) && state >= TaskState.ASSIGNED && !isTerminal(state) && !isOnDownNode(tx, task);
}
