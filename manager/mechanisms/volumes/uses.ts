// The named local volumes and host paths that decide where a task runs, and the other services that mount them.

import type { Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import {
  dataNameOf,
  declaredMount,
  isOnNode,
  isPerNode,
  isPerSlot,
  isSingleCopy,
  isSingleReplica,
  storageKindOf,
} from "../../../proto/model/volume/storage.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface VolumeUse {
  readonly name: string;
  /** The task gives the volume a home. Read-only mounts and jobs do so only for a single-copy volume. */
  readonly isOwner: boolean;
}

/** The task fields that the volume rules need, so that they also apply to a task that does not exist yet. */
export type VolumeTask = Pick<NormalizedTask, "slot" | "spec" | "serviceId" | "serviceName" | "serviceLabels">;

const STARTED: readonly TaskState[] = [TaskState.STARTING, TaskState.RUNNING, TaskState.COMPLETE, TaskState.FAILED];

/** Lists each volume once. */
export function usesOf({ spec }: NormalizedService, task: VolumeTask): readonly VolumeUse[] {
  const { mounts } = task.spec.container;
  if (mounts.length === 0) return [];
  const owners = new Map<string, boolean>();
  for (const mount of mounts) {
    if (!affectsPlacement(spec, mount)) continue;
    const name = dataNameOf(declaredMount(spec, mount), task);
    if (!isTemplate(name)) owners.set(name, owners.get(name) === true || givesHome(spec, mount));
  }
  return [...owners].map(([name, isOwner]) => ({ name, isOwner }));
}

/** The service's mounts that give the task this volume or host path. */
export function mountsNamed({ spec }: NormalizedService, task: VolumeTask, name: string): readonly Mount[] {
  return spec.task.container.mounts.filter((mount) => dataNameOf(mount, task) === name);
}

/** Returns the mounts of the service's current spec that give their volume a home. */
export function homedMounts({ spec }: NormalizedService): readonly Mount[] {
  return spec.task.container.mounts.filter((mount) => givesHome(spec, mount));
}

/** Global services, and replicas that share a volume name, have one directory per node and can run anywhere. */
export function affectsPlacement(spec: NormalizedServiceSpec, mount: Mount): boolean {
  if (isGlobal(spec) || !isOnNode(declaredMount(spec, mount)) || isPerNode(mount)) return false;
  return isSingleReplica(spec) || isJob(spec) || isPerSlot(mount) || isSingleCopy(spec, mount);
}

function givesHome(spec: NormalizedServiceSpec, mount: Mount): boolean {
  return (isSingleCopy(spec, mount) || (!mount.readOnly && !isJob(spec))) && affectsPlacement(spec, mount);
}

/** Describes the task that the service would now get for this slot. */
export function nextTaskOf({ id, spec }: Pick<NormalizedService, "id" | "spec">, slot: number): VolumeTask {
  return { slot, spec: spec.task, serviceId: id, serviceName: spec.name, serviceLabels: spec.labels };
}

/** Returns the other services whose task in this slot would use one of the volumes. */
export function sharersOf(tx: ReadTx, task: VolumeTask, uses: readonly VolumeUse[]): readonly NormalizedService[] {
  const isShared = ({ name }: VolumeUse): boolean => uses.some((use) => use.name === name);
  return tx.services.all().filter((other) => {
    if (other.id === task.serviceId || other.pendingDelete) return false;
    return (
      other.spec.task.container.mounts.some(isOnNode) && usesOf(other, nextTaskOf(other, task.slot)).some(isShared)
    );
  });
}

/** The host paths that the task can write to. `spec` is its service's, which may declare some of them shared. */
export function writablePathsOf(
  task: VolumeTask,
  spec: Pick<NormalizedServiceSpec, "task"> = { task: task.spec },
): readonly string[] {
  const names = task.spec.container.mounts
    .map((mount) => declaredMount(spec, mount))
    .filter((mount) => !mount.readOnly && storageKindOf(mount) === "host")
    .map((mount) => dataNameOf(mount, task));
  return [...new Set(names)].filter((name) => isHostPath(name) && !isTemplate(name));
}

/** The names of the local volumes and host paths that the task may have written to. */
export function writtenBy(
  task: NormalizedTask,
  spec: Pick<NormalizedServiceSpec, "task"> = { task: task.spec },
): readonly string[] {
  return task.spec.container.mounts
    .map((mount) => declaredMount(spec, mount))
    .filter((mount) => !mount.readOnly && isOnNode(mount) && hasStarted(task))
    .map((mount) => dataNameOf(mount, task));
}

/** Whether the task's process is known to have started, and so may have written to its volumes. */
export function hasStarted({ runningAtMs, status }: NormalizedTask): boolean {
  return runningAtMs > 0 || STARTED.includes(status.state) || status.container?.exitCode !== undefined;
}
