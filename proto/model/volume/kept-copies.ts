// Keeps the writes to a private copy, which `up` of 0.4.0 gave each task for a writable file. As for an anonymous volume,
// the leader puts a labeled volume mount in its place, and the node moves the task's copy into that volume. A manager or
// node of 0.4.0 takes it for an ordinary volume with a seed.
// Invariant: `declaredCopy` undoes `keptCopy`, so the change replaces no task.

import { cleanPath } from "../../base/path.ts";
import { type Mount, Mount_Type } from "../../gen/specs.ts";
import { FILES_ENTRY, isPrivateCopy } from "../image/project-files.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { FILE_LABEL, KEPT_COPY_LABEL, isBoundFile, isKeptCopy } from "./bound-file.ts";
import { isPerSlot } from "./storage.ts";

export function keptCopy(mount: Mount, volume: string): Mount {
  const { image, source } = mount;
  return {
    ...mount,
    type: Mount_Type.VOLUME,
    source: volume,
    image: undefined,
    // A node of 0.4.0 can fill a volume only from a directory.
    volumeSeed: image && { ...image, subpath: "" },
    volumeSubpath: FILES_ENTRY,
    volumeLabels: { [KEPT_COPY_LABEL]: source, [STACK_LABEL]: image?.files?.stack ?? "" },
  };
}

/** Returns any other mount as it is. */
export function declaredCopy(mount: Mount): Mount {
  if (!isKeptCopy(mount)) return mount;
  const { volumeLabels, volumeSeed } = mount;
  return {
    ...mount,
    type: Mount_Type.IMAGE,
    source: volumeLabels[KEPT_COPY_LABEL] ?? "",
    image: volumeSeed && { ...volumeSeed, subpath: FILES_ENTRY },
    volumeSeed: undefined,
    volumeSubpath: "",
    volumeLabels: {},
  };
}

export function isKeepableCopy(mount: Mount): boolean {
  return mount.type === Mount_Type.IMAGE && isPrivateCopy(mount) && mount.image?.subpath === FILES_ENTRY;
}

/**
 * Gives each private copy the volume that `earlier` has for the file, also one that a later `up` mounted. Per-slot volumes
 * come first, because no other can hold the copies of several writers.
 */
export function withKeptCopies(mounts: readonly Mount[], earlier: readonly Mount[]): readonly Mount[] {
  return mounts.map(declaredCopy).map((mount) => {
    const all = isKeepableCopy(mount) ? earlier.filter((each) => isBoundFile(each) && isSameFile(each, mount)) : [];
    const found = all.find(isPerSlot) ?? all[0];
    return found === undefined ? mount : keptCopy(mount, found.source);
  });
}

/** Whether both mounts show the same file of the project at the same path. */
export function isSameFile(mount: Mount, other: Mount): boolean {
  return cleanPath(mount.target) === cleanPath(other.target) && projectFileOf(mount) === projectFileOf(other);
}

export function projectFileOf({ image, volumeLabels, volumeSeed }: Mount): string | undefined {
  return (image ?? volumeSeed)?.files?.path ?? volumeLabels[FILE_LABEL];
}
