// The volumes that `tsswarm up` creates for a project's writable files. Each holds one file, which is mounted as a
// subpath. Unlike a directory's, its seed also updates an existing volume, for as long as no task has changed the file.

import type { Mount } from "../../gen/specs.ts";

/** The file's path in the project: "./app.db". Mounts set it. It has no dot, because a feature's path names it. */
export const FILE_LABEL = "tsswarm-file";

export function isBoundFile({ volumeLabels }: Pick<Mount, "volumeLabels">): boolean {
  return FILE_LABEL in volumeLabels;
}

/** Differs between two mounts of a bound file if a task must restart to get the second one's. */
export function boundFileVersion(mount: Mount): string | undefined {
  const files = isBoundFile(mount) ? mount.volumeSeed?.files : undefined;
  return files && `${files.content}/${files.replacedAtMs ?? 0}`;
}
