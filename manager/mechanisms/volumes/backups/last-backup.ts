// Looks up the latest backup of a volume that the cluster remembers.

import type { BackupState } from "../../../../proto/gen/backups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

export type LastBackup = Pick<BackupState, "destinationName" | "sizeBytes" | "snapshotId" | "succeededAtMs">;

/** The volume's latest backup in any destination, even if its schedule or service is gone. It reads no repository. */
export function lastBackupOf(tx: ReadTx, volumeName: string): LastBackup | undefined {
  return tx.backupStates
    .byVolume(volumeName)
    .filter(({ destinationId, snapshotId }) => snapshotId !== "" && destinationId !== "")
    .sort((a, b) => b.succeededAtMs - a.succeededAtMs)[0];
}
