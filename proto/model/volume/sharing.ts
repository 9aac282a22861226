// Decides whether several tasks of a service may write to its volumes at once, which autoscaling and traffic canaries
// need. Without the user's word, a second writer is assumed to corrupt the data, or to get an empty copy on its node.

import { type Mount, Mount_Type } from "../../gen/specs.ts";
import type { NormalizedServiceSpec } from "../objects.ts";
import { dataMountsOf, declaredMount, exclusiveMounts, isPerSlot } from "./storage.ts";

/** The writable named volumes that are neither per slot nor per task, and are not declared shareable. */
export function unshareableVolumes({ task }: Pick<NormalizedServiceSpec, "task">): readonly Mount[] {
  return dataMountsOf(task.container.mounts).filter(
    (mount) => mount.type === Mount_Type.VOLUME && mount.source !== "" && !isPerSlot(mount) && !isShareable(mount),
  );
}

/** Whether the mount can have the options multi-writer, shared-storage, single-copy and per-node. */
export function canDeclareSharing({ type }: Mount): boolean {
  return type === Mount_Type.VOLUME || type === Mount_Type.BIND;
}

/** Takes the sharing options that `mount` leaves out from the `earlier` mounts. False is stored as absent. */
export function withSharingOf(mount: Mount, earlier: readonly Mount[]): Mount {
  if (!canDeclareSharing(mount)) return mount;
  const same = earlier.filter(({ source, type }) => type === mount.type && source === mount.source);
  const effective = (key: "volumeShared" | "volumeSingleCopy" | "volumePerNode" | "sharedStorage"): true | undefined =>
    (mount[key] ?? same.some((each) => each[key] === true)) ? true : undefined;
  return {
    ...mount,
    volumeShared: effective("volumeShared"),
    sharedStorage: effective("sharedStorage"),
    volumeSingleCopy: mount.volumePerNode === true ? undefined : effective("volumeSingleCopy"),
    volumePerNode: mount.volumeSingleCopy === true ? undefined : effective("volumePerNode"),
  };
}

export function isShareable({ volumeShared }: Mount): boolean {
  return volumeShared === true;
}

/** The exclusive mounts for which a task must wait until no other can write to them. */
export function singleWriterMounts(spec: NormalizedServiceSpec, mounts?: readonly Mount[]): readonly Mount[] {
  return exclusiveMounts(spec, mounts).filter((mount) => !isShareable(declaredMount(spec, mount)));
}

/** Says why the service must not run extra tasks for `setting`, such as "--canary-traffic". Undefined if it may. */
export function unshareableVolumeError(spec: Pick<NormalizedServiceSpec, "task">, setting: string): string | undefined {
  const source = unshareableVolumes(spec)[0]?.source;
  if (source === undefined) return undefined;
  return `${setting} runs several tasks that would all write to volume ${source}: mount it read-only, give each task its own volume with {{.Task.Slot}} in the name, or declare that this is safe with the mount option multi-writer (in a stack file, x-tsswarm.shared_volumes)`;
}
