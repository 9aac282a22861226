// Decides which of a task's private copies get a volume, and names it (proto/model/volume/kept-copies.ts).

import { cleanPath } from "../../../proto/base/path.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import { isBoundFile, isKeptCopy } from "../../../proto/model/volume/bound-file.ts";
import { isKeepableCopy, isSameFile, keptCopy, projectFileOf } from "../../../proto/model/volume/kept-copies.ts";
import { fileKey } from "../../../proto/model/volume/project-volumes.ts";
import { isPerSlot, isSingleReplica } from "../../../proto/model/volume/storage.ts";
import { isVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { hasStarted } from "./uses.ts";

interface Holder {
  readonly service: NormalizedService;
  readonly task: NormalizedTask;
}

/** The kept mounts that the task has or should get. A copy that no task has changed ties the service to no node. */
export function keptCopiesOf(view: ReadTx, holder: Holder): readonly Mount[] {
  if (isJob(holder.service.spec)) return [];
  return holder.task.spec.container.mounts.flatMap((mount) => {
    const volume = isKeepableCopy(mount) ? volumeFor(view, holder, mount) : undefined;
    if (volume !== undefined) return [keptCopy(mount, volume)];
    return isKeptCopy(mount) ? [mount] : [];
  });
}

/**
 * Returns the service's task spec as it is stored in an up-to-date task. A started task keeps its own mounts of private
 * copies, because only `keptCopiesOf` may give those a volume.
 */
export function withOwnCopies(spec: NormalizedTask["spec"], task: NormalizedTask): NormalizedTask["spec"] {
  const { container } = spec;
  if (!hasStarted(task) || !container.mounts.some(isKeptCopy)) return spec;
  const own = (mount: Mount): Mount => task.spec.container.mounts.find((each) => isSameFile(each, mount)) ?? mount;
  const mounts = container.mounts.map((mount) => (isKeptCopy(mount) ? own(mount) : mount));
  return { ...spec, container: { ...container, mounts } };
}

/** The copies that got their own volumes after the service's current version had moved their file to another. */
export function lateCopiesOf(
  view: ReadTx,
  service: NormalizedService,
): readonly { readonly task: NormalizedTask; readonly mount: Mount }[] {
  return service.spec.task.container.mounts
    .filter((current) => isBoundFile(current) && !isKeptCopy(current))
    .flatMap((current) => {
      const name = slotVolumeOf(service, current);
      return view.tasks
        .byService(service.id)
        .flatMap((task) =>
          task.spec.container.mounts.filter(({ source }) => source === name).map((mount) => ({ task, mount })),
        );
    });
}

/** The name that `up` gives the volume of the mount's file. */
function fileVolumeOf(mount: Mount): string {
  const { path = "", stack = "" } = (mount.image ?? mount.volumeSeed)?.files ?? {};
  return `${stack}_${fileKey(path)}`;
}

function volumeFor(view: ReadTx, { service, task }: Holder, mount: Mount): string | undefined {
  const { id, spec } = service;
  const current = spec.task.container.mounts.find((each) => isSameFile(each, mount));
  if (current === undefined) return undefined;
  const hasOneCopy = isGlobal(spec) || isSingleReplica(spec);
  // A rollback leaves several replicas on the file's volume, which has room for only one of their copies on a node.
  if (isKeptCopy(current) && (hasOneCopy || isPerSlot(current))) return current.source;
  const isChanged = task.status.container?.anonymousVolumes?.paths.includes(cleanPath(mount.target)) === true;
  if (!isChanged) return undefined;
  // Scaling down may have left this task as the second of a single replica.
  const hasPeers = view.tasks
    .byService(id)
    .some((other) => other.slot !== task.slot && !isTerminal(other.status.state));
  const isAlone = isGlobal(spec) || (hasOneCopy && !hasPeers);
  if (!isBoundFile(current) && !isKeepableCopy(current)) return undefined;
  const isSameSource = (each: Mount): boolean => each !== current && projectFileOf(each) === projectFileOf(mount);
  const others = view.services
    .all()
    .filter((other) => !other.pendingDelete && other.spec.labels[STACK_LABEL] === spec.labels[STACK_LABEL])
    .flatMap((other) => other.spec.task.container.mounts.filter((each) => !each.readOnly && isSameSource(each)));
  if (isBoundFile(current)) return isAlone && others.length === 0 ? current.source : slotVolumeOf(service, mount);
  const shared = fileVolumeOf(mount);
  const isFree = isAlone && !others.some(({ source }) => source === shared);
  // With the name that `up` uses, the next one continues with the data. Several writers' copies cannot be merged.
  if (isFree && isVolumeName(shared) && !view.volumes.byName(shared).some(({ hasData }) => hasData)) return shared;
  return slotVolumeOf(service, mount);
}

/**
 * The name depends on the version, which tells the copies that a deploy knew of from those that changed after it began.
 */
function slotVolumeOf({ id, spec, specVersion }: NormalizedService, { target }: Mount): string {
  return `${spec.name}_copy.${sha256Hex(`${id} ${specVersion} ${cleanPath(target)}`).slice(0, 12)}.{{.Task.Slot}}`;
}
