// The volumes that `tsswarm up` creates for a project's writable files. Each holds one file, which is mounted as a
// subpath. Unlike a directory's, its seed also updates an existing volume, for as long as no task has changed the file.

import type { Mount } from "../../gen/specs.ts";

/** The file's path in the project: "./app.db". Mounts set it. It has no dot, because a feature's path names it. */
export const FILE_LABEL = "tsswarm-file";

/** Takes its place on the mounts of kept-copies.ts, which a manager of 0.4.0 may have to store. */
export const KEPT_COPY_LABEL = "tsswarm.private-copy";

export function isBoundFile({ volumeLabels }: Pick<Mount, "volumeLabels">): boolean {
  return FILE_LABEL in volumeLabels || KEPT_COPY_LABEL in volumeLabels;
}

export function isKeptCopy({ volumeLabels }: Mount): boolean {
  return KEPT_COPY_LABEL in volumeLabels;
}

/** The labels that the mount's volume is created with. */
export function fileVolumeLabels({ volumeLabels }: Mount): Mount["volumeLabels"] {
  const { [KEPT_COPY_LABEL]: path, ...others } = volumeLabels;
  return path === undefined ? volumeLabels : { ...others, [FILE_LABEL]: path };
}

/** Differs between two mounts of a bound file if a task must restart to get the second one's. */
export function boundFileVersion(mount: Mount): string | undefined {
  const files = isBoundFile(mount) ? mount.volumeSeed?.files : undefined;
  return files && `${files.content}/${files.replacedAtMs ?? 0}`;
}
