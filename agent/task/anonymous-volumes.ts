// The node's part in keeping a task's anonymous volumes (proto/model/volume/anonymous.ts).

import { containerIdOf } from "../../proto/base/container-id.ts";
import { unlessInvalid, errorText } from "../../proto/base/errors.ts";
import { cleanPath } from "../../proto/base/path.ts";
import { IMAGE_VOLUMES_MAX } from "../../proto/model/image/volumes.ts";
import type { Mount } from "../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { followsImage, isKeepable, isSlotsOwnVolume } from "../../proto/model/volume/anonymous.ts";
import type { ContainerRecord } from "../container/record.ts";
import { imageVolumes, hasAnonymousVolume, originOf } from "../container/volumes.ts";
import type { TaskDeps } from "./deps.ts";
import { expandTask } from "./templates.ts";

/** The paths at which the task's container has an anonymous volume. `declared` are the VOLUME paths of its image. */
export function anonymousPathsOf({ volumes }: TaskDeps, task: NormalizedTask, declared: readonly string[]): string[] {
  const { mounts } = task.spec.container;
  return [...mounts, ...imageVolumes(mounts, declared)]
    .filter(isKeepable)
    .filter(({ target }) => hasAnonymousVolume(volumes, { containerId: containerIdOf(task.id), target }))
    .map(({ target }) => cleanPath(target))
    .slice(0, IMAGE_VOLUMES_MAX);
}

/**
 * Renames those that the leader has named. It takes their locks at once, so a successor cannot come first. `imageId` is
 * that of the container, whose files they were filled with. Those that `up` named need only that recorded.
 */
export async function keepAnonymousVolumes(
  { images, node, volumes }: TaskDeps,
  task: NormalizedTask,
  signal: AbortSignal,
  imageId?: string,
): Promise<void> {
  const isKept = (mount: Mount): boolean => isSlotsOwnVolume(mount) || followsImage(mount);
  if (!task.spec.container.mounts.some(isKept)) return;
  const containerId = containerIdOf(task.id);
  // A task with an invalid template is rejected before it has volumes.
  const mounts = unlessInvalid(() => expandTask(task, node).spec.container.mounts) ?? [];
  await Promise.all(
    mounts.filter(isKept).map((mount) => {
      const { source: name, target, volumeLabels: labels } = mount;
      // A one-off command may have another image than the service that owns the volume.
      const origin =
        imageId === undefined || task.spec.oneOff !== undefined || !followsImage(mount)
          ? undefined
          : async () => originOf(await images.provide({ image: imageId }, () => undefined, signal), { mounts, target });
      return volumes.keepAnonymous({ containerId, target, name, labels, origin }, signal);
    }),
  );
}

/** After a failure, the task's removal tries again before it would delete the volumes. */
export function startKeeping(deps: TaskDeps, task: NormalizedTask, record: ContainerRecord | undefined): void {
  // An incomplete container may have failed because a volume does not suit its image.
  const imageId = record?.made === true ? record.imageId : undefined;
  keepAnonymousVolumes(deps, task, new AbortController().signal, imageId).catch((error: unknown) =>
    deps.logger.error("failed to keep an anonymous volume", { task: task.id, error: errorText(error) }),
  );
}
