// Decides which local tasks a sidecar depends on: for its network namespace, or for volumes that it inherits.

import { SwarmError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { wantsToRun } from "../../proto/model/task/state.ts";
import { followsImage, isNamedAnonymous } from "../../proto/model/volume/anonymous.ts";
import type { ContainerUnit } from "../container/unit.ts";

export interface LocalTask {
  readonly task: () => NormalizedTask;
  readonly unit: ContainerUnit;
  /** Also true without a health check. */
  readonly isHealthy: () => boolean;
}

export interface Entry extends LocalTask {
  /** The ID of the task that it has joined. */
  targetId: string | undefined;
  isStopping: boolean;
  /** "using" from just before its container is created, and "evicted" once it must stop for a volume's new files. */
  volumes: "unused" | "using" | "evicted";
  /** It waits until no sidecar uses its volumes, or is giving them its image's files. */
  isRefilling: boolean;
}

/** Its container is created only when it starts, because a prepared one could not be stopped with its target. */
export function isSidecar(task: NormalizedTask): boolean {
  return task.spec.networkOf !== undefined || inheritedVolumes(task).length > 0;
}

/** Whether the sidecar mounts a volume that follows the owner's image. */
export function inheritsFrom(sidecar: Entry, { owner }: { readonly owner: Entry }): boolean {
  const inherited = inheritedVolumes(sidecar.task());
  return owner.task().spec.container.mounts.some((mount) => followsImage(mount) && inherited.includes(mount.source));
}

/** The anonymous volumes that the task has through `volumes_from`. */
function inheritedVolumes({ spec: { container, placement } }: NormalizedTask): readonly string[] {
  if (placement.follows.length === 0) return [];
  return container.mounts.filter((mount) => mount.volumeNoCopy && isNamedAnonymous(mount)).map(({ source }) => source);
}

export function networkLost(): SwarmError {
  return new SwarmError("Cancelled", "the shared network is gone", { reason: because("network-lost") });
}

export function volumeRefilled(): SwarmError {
  const reason = because("volume-refilled");
  return new SwarmError("Cancelled", "a shared volume gets the files of a new image", { reason });
}

export function isCompletedJob({ task, unit: { existing } }: Entry): boolean {
  return task().jobIteration > 0 && existing.kind === "ended" && existing.exit?.code === 0;
}

export function isOpen({ isStopping, unit }: Entry): boolean {
  return unit.isAlive && !isStopping;
}

/** The name may since have passed to another stack, and an earlier version of the target may be on the host's network. */
export function mayJoin({ serviceLabels, spec: { networkOf } }: NormalizedTask, target: Entry): boolean {
  const task = target.task();
  if (task.serviceName !== networkOf?.service || task.serviceLabels[STACK_LABEL] !== serviceLabels[STACK_LABEL])
    return false;
  const { addresses = [], hasOnlyLoopback = false } = target.unit.record ?? {};
  if (task.spec.networkOf !== undefined || (addresses.length === 0 && !hasOnlyLoopback)) return false;
  return wantsToRun(task.desiredState) && isOpen(target) && (!networkOf.awaitsHealth || target.isHealthy());
}
