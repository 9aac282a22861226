// Volumes on block devices. A file system such as ext4 on iSCSI is corrupted if two nodes mount it, even read-only. A
// task therefore mounts it only from its start until just before its exit is reported.

import { containerIdOf } from "../../proto/base/container-id.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import { errorText, unlessInvalid } from "../../proto/base/errors.ts";
import { retry } from "../../proto/base/retry.ts";
import { type Mount, Mount_Type } from "../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isBlockDevice } from "../../proto/model/volume/volume.ts";
import { CLEANUP_TIMEOUT_MS } from "../container/unit.ts";
import { isOnPlugin } from "../container/volumes.ts";
import { expandTask } from "./templates.ts";
import type { TaskDeps } from "./deps.ts";
import { isBoundFile } from "../../proto/model/volume/bound-file.ts";

const RETRY_MS = 2_000;

/**
 * An existing volume uses the options that it was created with, not those in the service. Any plugin may attach a block
 * device.
 */
export function usesBlockDevice({ node, volumes }: TaskDeps, task: NormalizedTask): boolean {
  if (!task.spec.container.mounts.some(({ type }) => type === Mount_Type.VOLUME)) return false;
  // A task with an invalid template or option is rejected before anything is mounted.
  const isBlock = (mount: Mount): boolean =>
    isOnPlugin(mount, volumes) ||
    (mount.type === Mount_Type.VOLUME && isBlockDevice(volumes.optionsOf(mount.source) ?? mount.volumeOptions));
  return unlessInvalid(() => expandTask(task, node).spec.container.mounts.some(isBlock)) ?? false;
}

/** Mounting a project's file or directory may change it, so that too must wait until the previous task has made its last write. */
export function mountsAtStart(deps: TaskDeps, task: NormalizedTask): boolean {
  const { mounts } = task.spec.container;
  return usesBlockDevice(deps, task) || mounts.some((mount) => isBoundFile(mount) || mount.filesChange !== undefined);
}

/**
 * Resolves once an exited task's volumes are unmounted, or held only by other containers. Retries until `signal`
 * aborts.
 */
export async function untilUnmounted(deps: TaskDeps, taskId: string, signal: AbortSignal): Promise<void> {
  const { clock, logger, volumes } = deps;
  const bound = { clock, ms: CLEANUP_TIMEOUT_MS, what: "unmounting a volume", parent: signal };
  const message = "failed to unmount a block device; the task's exit is not reported until it is unmounted";
  const onRetry = (error: unknown): void => logger.warn(message, { task: taskId, error: errorText(error) });
  await retry({ clock, signal, delay: RETRY_MS, onRetry }, () =>
    withDeadline(bound, (soon) => volumes.release(containerIdOf(taskId), soon)),
  );
}
