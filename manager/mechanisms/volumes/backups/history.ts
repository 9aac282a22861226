// What the cluster remembers of a volume's backups: the latest one, and whether the volume still has the same data.

import { VolumeRestore_Phase } from "../../../../proto/gen/backups.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedBackupState } from "../../../../proto/model/volume/objects.ts";
import type { StoredBackup } from "../../../../proto/model/volume/repository.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { STATE_ORIGIN, isLater, isRestored, originOf, restoredOrigin, sameDataSinceMs } from "../origin.ts";
import { isOfOrigin, parseSeriesTag } from "./series.ts";
import { ownCopies } from "./source.ts";
import { copyChangeOf } from "../operations/sources.ts";

/**
 * Returns the records to write so that each restored copy begins a series. Otherwise restoring an old backup would make
 * retention remove the newer ones.
 */
export function restoredCopies(tx: ReadTx): readonly NormalizedVolumeCopy[] {
  return tx.volumeRestores.all().flatMap(({ epoch, nodeId, phase, phaseAtMs, snapshotId, volume }) => {
    const copy = tx.volumes.get(copyId({ name: volume, nodeId }));
    if (phase !== VolumeRestore_Phase.COMPLETE || copy?.disk?.epoch !== epoch) return [];
    const origin = restoredOrigin(copy, phaseAtMs);
    return origin === copy.origin || (copy.origin !== undefined && isLater(copy.origin, { than: origin }))
      ? []
      : [{ ...copy, origin, restoredFrom: snapshotId || undefined }];
  });
}

/**
 * Updates the state's origin when the volume has got other data. Unless a restore is the cause, the last backup of the
 * previous data is recorded in `earlier`.
 */
export function withCurrentOrigin(tx: ReadTx, state: NormalizedBackupState): NormalizedBackupState {
  const { earlier, snapshotId, succeededAtMs, volume } = state;
  if (volume === "") return state.origin === STATE_ORIGIN ? state : { ...state, origin: STATE_ORIGIN };
  const [copy, ...others] = ownCopies(tx, state);
  if (copy === undefined || others.length > 0 || copyChangeOf(tx, volume) !== undefined) return state;
  const origin = originOf(copy);
  if (origin === state.origin) return state;
  if (isRestored(origin) || origin === earlier?.origin) return { ...state, origin, earlier: undefined };
  if (state.origin === "" || snapshotId === "") return { ...state, origin };
  return { ...state, origin, earlier: earlier ?? { origin: state.origin, snapshotId, createdAtMs: succeededAtMs } };
}

/** After a volume's first backup, notes a series that only the repository knows, as on a cluster that was rebuilt. */
export function withListing(state: NormalizedBackupState, backups: readonly StoredBackup[]): NormalizedBackupState {
  if (!state.needsListing) return state;
  const checked = { ...state, needsListing: false };
  const { stack } = backups.find(({ id }) => id === state.snapshotId) ?? {};
  const other = backups.find((each) => each.stack === stack && each.entries > 0 && each.id !== state.snapshotId);
  if (other === undefined || state.origin === "" || isRestored(state.origin) || isOfOrigin(state.origin, other))
    return checked;
  const { createdAtMs, id, series } = other;
  return { ...checked, earlier: { origin: parseSeriesTag(series).origin, snapshotId: id, createdAtMs } };
}

/** Leaves out the backups that retention must not see, because the volume may have been created again since. */
export function withoutUncertain(
  tx: ReadTx,
  state: NormalizedBackupState,
  backups: readonly StoredBackup[],
): readonly StoredBackup[] {
  if (state.volume === "") return backups;
  const copy = ownCopies(tx, state).find((each) => originOf(each) === state.origin);
  return copy === undefined ? [] : backups.filter(({ createdAtMs }) => createdAtMs >= sameDataSinceMs(copy));
}
