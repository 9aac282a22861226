// The backups that the cluster still needs although nothing reads them now. Retention leaves them.

import { isAwaited, recoveryOf } from "../../../../proto/model/recovery.ts";
import type { StoredBackup } from "../../../../proto/model/volume/repository.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isLeftBehind, isRestoringVolume } from "../../../mechanisms/volumes/backups/restores.ts";

export function whySpared(view: ReadTx, { id, volume }: StoredBackup): string | undefined {
  if (recoveryOf(view)?.volumes.some((each) => each.name === volume && isAwaited(each)) === true)
    return `volume ${volume} is not recovered yet`;
  const restore = view.volumeRestores
    .all()
    .find((each) => each.snapshotId === id && (isRestoringVolume(each) || isLeftBehind(view, each)));
  if (restore !== undefined) return `the restore of volume ${restore.volume} is not complete`;
  const missing = view.backupStates.byVolume(volume).flatMap(({ missingImages }) => missingImages);
  return missing.some(({ backupId }) => backupId === id) ? "it may have the last copy of an image" : undefined;
}
