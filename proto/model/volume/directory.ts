// Directory volumes, which `tsswarm up` creates for a project's writable directories. Labels describe them, because
// labels follow the data through moves, replicas and backups.

import { isWithin } from "../../base/path.ts";
import type { FilesChange, Mount } from "../../gen/specs.ts";
import { FILE_LABEL } from "./bound-file.ts";

/** The directory's path in the project: "./data". Mounts set it. */
export const DIRECTORY_LABEL = "tsswarm.directory";
/** `ProjectFiles.content` of the seed that the volume last got. Its node sets this label and the following ones. */
export const SEED_LABEL = "tsswarm.directory.seed";
/** The digest of the list of that seed's files. */
export const LIST_LABEL = "tsswarm.directory.list";
/** `FilesChange.at_ms` of the last change that the volume got. An undone change counts as one millisecond later. */
export const CHANGE_LABEL = "tsswarm.directory.change";

/** The content of a volume that has the files of no single seed, so that the next `up` compares it. */
export const MIXED_CONTENT = "mixed";

/** A larger seed is removed once its volume has it, and later ones hold only the edits. */
export const RETAINED_SEED_BYTES_MAX: number = 16 * 2 ** 20;

export function changedAtOf({ labels }: { readonly labels: Readonly<Record<string, string>> }): number {
  return Number(labels[CHANGE_LABEL]) || 0;
}

/** Labels for a restored volume, whose data a `--replace` that its services still carry must not delete again. */
export function restoredLabels(mount: Mount | undefined, atMs: number): Mount["volumeLabels"] {
  const labels = mount?.volumeLabels ?? {};
  if (!(DIRECTORY_LABEL in labels || FILE_LABEL in labels)) return labels;
  return { ...labels, [CHANGE_LABEL]: String(Math.max(Math.floor(atMs), mount?.filesChange?.atMs ?? 0)) };
}

/** Whether a task with this mount of the change's volume would notice it. */
export function seesChange({ volumeSubpath }: Pick<Mount, "volumeSubpath">, { untouched }: FilesChange): boolean {
  return !untouched.some((subpath) => isWithin(volumeSubpath, subpath));
}
