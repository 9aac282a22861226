// Moves backups to the trash and back. Both change only the store.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { TrashedBackups } from "../../../../proto/gen/trashed-backups.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { shortTrashId } from "../../../../proto/model/trash.ts";
import { backupSubject, shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import type { NormalizedBackupDestination } from "../../../../proto/model/volume/objects.ts";
import type { StoredBackup } from "../../../../proto/model/volume/repository.ts";
import { type BackupsItem, backupsItems, isBackupsItem } from "../../../mechanisms/trash/backups.ts";
import { addToTrash, checkTrashRoom } from "../../../mechanisms/trash/items.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";

/** It keeps a BackupState small. */
const RESTORED_IDS_MAX = 20_000;

interface Removal {
  readonly destination: NormalizedBackupDestination;
  /** Newest first. */
  readonly backups: readonly StoredBackup[];
  readonly random: Random;
}

/** Creates an item for each volume. Throws if the trash is full, or a manager is too old to store it. */
export function trashBackups(tx: WriteTx, { backups, destination, random }: Removal): void {
  for (const group of Map.groupBy(backups, ({ stack, volume }) => `${stack}/${volume}`).values()) {
    const { stack = "", volume: name = "" } = group[0] ?? {};
    const newest = group.find(({ clusterId, isDamaged }) => isDamaged !== true && tx.clusters.get(clusterId));
    const value: TrashedBackups = {
      ...TrashedBackups.create({ destinationId: destination.id, destinationName: destination.name }),
      ids: group.map(({ id }) => id),
      newest: newest && { id: newest.id, createdAtMs: newest.createdAtMs, sizeBytes: newest.sizeBytes },
    };
    checkTrashRoom(tx, stack);
    addToTrash(tx, { id: newId(random), name, stack, content: { $case: "backups", value } });
  }
}

/** Throws FailedPrecondition if `ref` is the start of the ID of a backup in one of these items. */
export function checkNotTrashed(items: readonly BackupsItem[], ref: string): void {
  const item = items.find(({ content }) => content.value.ids.some((id) => id.startsWith(ref)));
  if (item === undefined) return;
  const state = item.isPurging
    ? "is being purged from the trash"
    : `is in the trash: bring it back with "tsswarm trash restore ${shortTrashId(item.id)}"`;
  throw preconditionError(`backup ${shortBackupId(ref)} ${state}`);
}

export function restoreBackups(
  tx: WriteTx,
  request: { readonly itemIds: readonly string[]; readonly target: string },
): void {
  if (request.target !== "") throw invalid("backups keep the name of their volume: omit --as");
  for (const id of request.itemIds) {
    const item = tx.trashItems.get(id);
    if (item === undefined || item.isPurging || !isBackupsItem(item))
      throw preconditionError(`the backups of ${shortTrashId(id)} have just left the trash`);
    tx.trashItems.remove(id);
    recordRestore(tx, item);
  }
}

/** Without a state the volume has no schedule, and a new schedule removes no earlier backups. */
function recordRestore(tx: WriteTx, { content, name: volume }: BackupsItem): void {
  const { destinationId, ids, newest } = content.value;
  const state = tx.backupStates.byVolume(volume).find((each) => each.destinationId === destinationId);
  if (state === undefined) return;
  const restoredIds = [...new Set([...state.restoredIds, ...ids.map(shortBackupId)])];
  if (restoredIds.length > RESTORED_IDS_MAX)
    throw preconditionError(
      `${backupSubject({ volume })} would have more than ${RESTORED_IDS_MAX} restored backups: remove some, or raise its retention`,
    );
  const last = newest !== undefined &&
    newest.createdAtMs > state.succeededAtMs && {
      snapshotId: newest.id,
      succeededAtMs: newest.createdAtMs,
      sizeBytes: newest.sizeBytes,
    };
  tx.backupStates.update({ ...state, ...last, restoredIds });
}

/** The items whose destination was removed. Their backups stay in the repository, as all others do. */
export function orphanedBackupsItems(view: ReadTx): readonly BackupsItem[] {
  return backupsItems(view).filter(
    ({ content }) => view.backupDestinations.get(content.value.destinationId) === undefined,
  );
}
