// Protects the copies on hosts that outlived a recovered cluster and join it late. They may be newer than the backups.

import { RecoveredVolume_State as State } from "../../../../proto/gen/recovery.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { recoveryOf } from "../../../../proto/model/recovery.ts";
import { diskStateOf, epochOf } from "../../../../proto/model/volume/epoch.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hostOf, isHome } from "../copies.ts";
import { beganAtMs, isRestored, originOf } from "../origin.ts";

/**
 * Whether the volume restore is part of a recovery. Such a restore begins a new lineage, so that no surviving copy is
 * retired or overwritten as its replica.
 */
export function isRecoveryRestore(tx: ReadTx, id: string): boolean {
  return recoveryOf(tx)?.volumes.some(({ restoreId }) => restoreId === id) === true;
}

/** For a copy's first report. If it is older than the recovery, it is in conflict with the restored home. */
export function withSurvivorConflict(tx: ReadTx, copy: NormalizedVolumeCopy): NormalizedVolumeCopy {
  return isSurvivor(tx, copy) ? { ...copy, inConflict: true } : copy;
}

/**
 * Whether a surviving copy was first reported after the home was restored. The service has been writing to the restored
 * home since, so holding back its next task would protect nothing.
 */
export function returnedAfterRestore(tx: ReadTx, copy: NormalizedVolumeCopy, home: NormalizedVolumeCopy): boolean {
  const origin = originOf(home);
  return isRestored(origin) && beganAtMs(origin) <= copy.meta.createdAtMs && isSurvivor(tx, copy);
}

function isSurvivor(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  const recovery = recoveryOf(tx);
  if (recovery === undefined || !copy.hasData || diskStateOf(copy) === VolumeDisk_State.RETIRED) return false;
  const sinceMs = Math.max(copy.createdAtMs ?? 0, (epochOf(copy) + 1) * 1_000);
  if (sinceMs > recovery.startedAtMs || !tx.volumes.byName(copy.name).some(isHome)) return false;
  return recovery.volumes.some(
    ({ hostname, name, restoreId, state }) =>
      name === copy.name && ["", hostOf(tx, copy)].includes(hostname) && (state === State.RESTORED || restoreId !== ""),
  );
}
