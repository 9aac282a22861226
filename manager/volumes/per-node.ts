// The policy `wait` for replicas that share a volume name, and so have a copy on each node. They go to the copies with
// data first. Once one replica has a node, the others never wait. Read-only.

import { Placement_Strategy, VolumePolicy } from "../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask, NormalizedVolumeCopy } from "../../proto/model/objects.ts";
import { isGlobal } from "../../proto/model/service/mode.ts";
import { TaskState, isTerminal, wantsToRun } from "../../proto/model/task/state.ts";
import { awaitsActivation, epochOf } from "../../proto/model/volume/epoch.ts";
import { mountSourceForSlot, rejectsMount, storageKindOf } from "../../proto/model/volume/storage.ts";
import { isOnDownNode } from "../store/lookups.ts";
import type { ReadTx } from "../store/tx.ts";
import { copyId, isHome } from "./copies.ts";
import { whyBlocked } from "./epochs/blocked.ts";
import { rejoinedCopyOf } from "./rejoined.ts";
import { type Requirement, prefersWaiting, requirementsOf } from "./requirements.ts";
import { type VolumeTask, hasStarted, nextTaskOf, usesOf } from "./uses.ts";

type Copies = readonly NormalizedVolumeCopy[];

/** The current copies with data of the task's volumes: the designated ones first, and then the oldest. */
function copiesWithData(tx: ReadTx, service: NormalizedService, task: VolumeTask): Copies {
  const mounts = task.spec.container.mounts.filter((mount) => storageKindOf(mount) === "local");
  if (mounts.length === 0 || isGlobal(service.spec) || !prefersWaiting(tx, service)) return [];
  return mounts
    .flatMap((mount) => tx.volumes.byName(mountSourceForSlot(mount, task)).filter((copy) => !rejectsMount(copy, mount)))
    .filter(({ hasData, shared, stale }) => hasData && !shared && !stale)
    .filter((copy) => isHome(copy) || awaitsActivation(copy) || !(whyBlocked(tx, copy) ?? rejoinedCopyOf(tx, copy)))
    .sort((a, b) => Number(isDesignated(b)) - Number(isDesignated(a)) || a.meta.createdAtMs - b.meta.createdAtMs);
}

/** Like `requirementsOf`, but includes the data that the first of several replicas waits for. */
export function awaitedData(tx: ReadTx, service: NormalizedService, task: VolumeTask): readonly Requirement[] {
  if (usesOf(service, task).length > 0) return requirementsOf(tx, service, task);
  const all = copiesWithData(tx, service, task);
  const name = all[0]?.name;
  if (name === undefined) return [];
  const tasks = tx.tasks.byService(service.id);
  if (tasks.some((other) => other.slot !== task.slot && isPlaced(tx, other))) return [];
  const filled = all.filter((copy) => copy.name === name);
  const hasSpread = tasks.filter(hasStarted).some(({ nodeId }) => {
    const copy = tx.volumes.get(copyId({ name, nodeId }));
    return copy !== undefined && !copy.stale && !isDesignated(copy);
  });
  const designated = hasSpread ? [] : filled.filter(isDesignated);
  // Any other copy may be a cache, so the cluster's policy alone does not make a service wait for it.
  const copies =
    designated.length === 0 && service.spec.onVolumeUnavailable === VolumePolicy.WAIT ? filled : designated;
  return copies.length === 0 ? [] : [{ name, copies, isAmbiguous: false }];
}

/** Returns the IDs of the nodes that each get a replica before any other does, out of those that `fits` accepts. */
export function firstChoices(
  tx: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: VolumeTask },
  fits: (nodeId: string) => boolean,
): readonly string[] {
  const copies = copiesWithData(tx, service, task);
  if (copies.length === 0) return [];
  const tasks = tx.tasks.byService(service.id);
  const leaving = new Set(tasks.filter(({ desiredState }) => wantsToRun(desiredState)).map(({ replaces }) => replaces));
  const taken = new Set(
    tasks.filter((each) => isPlaced(tx, each) && !leaving.has(each.id)).map(({ nodeId }) => nodeId),
  );
  const vacant = copies.filter(({ missing, nodeId }) => !missing && !taken.has(nodeId) && fits(nodeId));
  if (vacant.some(isDesignated)) return vacant.filter(isDesignated).map(({ nodeId }) => nodeId);
  const ids = vacant.map(({ nodeId }) => nodeId);
  const { preferences, strategy } = task.spec.placement;
  if (taken.size > 0 && (preferences.length > 0 || strategy !== Placement_Strategy.SPREAD)) return [];
  const [last] = tasks
    .filter((each) => each.slot === task.slot && hasStarted(each) && ids.includes(each.nodeId))
    .sort((a, b) => b.generation - a.generation);
  if (last !== undefined) return [last.nodeId];
  return taken.size === 0 ? ids.slice(0, 1) : ids;
}

/** The task that scaling down keeps: one on a designated copy, or else the one whose slot has used its data longest. */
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
  return (used.some(isDesignated) ? used.filter(isDesignated) : used)
    .flatMap(({ nodeId }) => byNode.get(nodeId) ?? [])
    .sort((a, b) => sinceMs(a) - sinceMs(b))[0];
}

/** A home, or a copy that was restored or moved to its node. */
function isDesignated(copy: NormalizedVolumeCopy): boolean {
  return isHome(copy) || epochOf(copy) > 0;
}

function isPlaced(tx: ReadTx, task: NormalizedTask): boolean {
  const { state } = task.status;
  return wantsToRun(task.desiredState) && state >= TaskState.ASSIGNED && !isTerminal(state) && !isOnDownNode(tx, task);
}
