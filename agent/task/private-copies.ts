// The node's part in keeping the writes to a task's private copies (proto/model/volume/kept-copies.ts).

import { existsSync, lstatSync } from "node:fs";
import { join } from "node:path";
import { removeStored } from "../../native/index.ts";
import { errorText, unlessInvalid } from "../../proto/base/errors.ts";
import { cleanPath } from "../../proto/base/path.ts";
import type { Mount } from "../../proto/gen/specs.ts";
import { FILES_ENTRY } from "../../proto/model/image/project-files.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { taskName } from "../../proto/model/task/name.ts";
import { isKeepablePath } from "../../proto/model/volume/anonymous.ts";
import { fileVolumeLabels, isKeptCopy } from "../../proto/model/volume/bound-file.ts";
import { declaredCopy, isKeepableCopy } from "../../proto/model/volume/kept-copies.ts";
import { privateCopyDir } from "../container/image-mounts.ts";
import type { ContainerUnit } from "../container/unit.ts";
import type { TaskDeps } from "./deps.ts";
import { expandTask } from "./templates.ts";

interface Holder {
  readonly task: NormalizedTask;
  readonly unit: Pick<ContainerUnit, "dir" | "existing" | "id">;
}

/** The paths at which the task has changed a private copy. */
export function changedCopiesOf({ task, unit }: Holder): readonly string[] {
  const { mounts } = task.spec.container;
  return mounts
    .filter((mount) => isKeepableCopy(declaredCopy(mount)) && isKeepablePath(mount.target))
    .filter((mount) => changedFileIn(privateCopyDir(unit.dir, { mount, mounts })) !== undefined)
    .map(({ target }) => cleanPath(target));
}

/**
 * Puts the copies that the leader has named in their volumes. It takes their locks at once, so a successor cannot come
 * first. Call it again before the container's exit is reported, because the volume may have only a snapshot.
 */
export async function keepPrivateCopies(
  { node, storage, volumes }: TaskDeps,
  { task, unit }: Holder,
  signal: AbortSignal,
): Promise<void> {
  if (!task.spec.container.mounts.some(isKeptCopy)) return;
  // A task with an invalid template is rejected before it has a container.
  const mounts = unlessInvalid(() => expandTask(task, node).spec.container.mounts) ?? [];
  const hasEnded = (): boolean => unit.existing.kind === "ended" || unit.existing.kind === "lost";
  const keep = async (mount: Mount): Promise<void> => {
    const dir = privateCopyDir(unit.dir, { mount, mounts });
    if (!existsSync(dir)) return;
    const isFinal = hasEnded();
    const request = {
      containerId: unit.id,
      task: `${taskName(task)} (${task.id})`,
      name: mount.source,
      labels: fileVolumeLabels(mount),
      content: mount.volumeSeed?.files?.content ?? "",
      find: () => ({ path: changedFileIn(dir), hasEnded: hasEnded() }),
      // From then on the volume belongs to later tasks, so the copy must never be offered again.
      done: () => (isFinal ? removeStored(storage, dir) : Promise.resolve()),
    };
    await volumes.keepCopy(request, signal);
  };
  await Promise.all(mounts.filter(isKeptCopy).map(keep));
}

/** After a failure, the container's exit and the task's removal try again. */
export function startKeepingCopies(deps: TaskDeps, holder: Holder): void {
  keepPrivateCopies(deps, holder, new AbortController().signal).catch((error: unknown) =>
    deps.logger.error("failed to keep a bound file", { task: holder.task.id, error: errorText(error) }),
  );
}

/** Overlayfs copies a file up before it changes. The other drivers clone it before they last change `dir`. */
function changedFileIn(dir: string): string | undefined {
  const statOf = (path: string) => lstatSync(path, { bigint: true, throwIfNoEntry: false });
  const [upper, cloned] = [join(dir, "upper", FILES_ENTRY), join(dir, "tree", FILES_ENTRY)];
  if (statOf(upper)?.isFile() === true) return upper;
  const clone = statOf(cloned);
  return clone?.isFile() === true && clone.ctimeNs > (statOf(dir)?.mtimeNs ?? 0n) ? cloned : undefined;
}
