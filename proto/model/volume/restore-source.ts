// Names what a volume restore reads, for messages and for the commands that they suggest.

import type { VolumeRestore } from "../../gen/backups.ts";
import { shortTrashId } from "../trash.ts";
import { shortBackupId } from "./backup-health.ts";

/** For a restore from the trash, `snapshotId` is the ID of the item. */
type Sourced = Pick<VolumeRestore, "snapshotId" | "source">;

export function isFromTrash({ source }: Pick<VolumeRestore, "source">): boolean {
  return source?.data?.$case === "trashEntryId";
}

/** Completes "restored from". */
export function restoreSourceText(restore: Pick<VolumeRestore, "source">): string {
  if (isFromTrash(restore)) return "the trash";
  return restore.source === undefined ? "a backup" : "a snapshot";
}

/** The flag of `volume restore` that selects the same data again. */
export function restoreSourceFlag(restore: Sourced): string {
  const { snapshotId, source } = restore;
  if (source?.data?.$case === "snapshot") return `--at ${source.data.value.id || "now"}`;
  return isFromTrash(restore) ? `--trash ${shortTrashId(snapshotId)}` : `--backup ${shortBackupId(snapshotId)}`;
}
