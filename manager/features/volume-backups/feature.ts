// Registers the passes, calls and alerts that back up volumes, restore them and test their backups.

import type { PassBasics } from "../../mechanisms/registration/feature.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { VolumeRestorePass } from "../../mechanisms/volumes/backups/restore-pass.ts";
import { BackupPass } from "../../mechanisms/volumes/backups/backup-pass.ts";
import { RestoreTestPass } from "../../mechanisms/volumes/restore-tests/pass.ts";
import type { Operations } from "../../operations/blockers.ts";
import { backups, restoreTests, restores } from "../../mechanisms/volumes/operations/backups.ts";

export function passes({ newId }: PassBasics): StagedPasses {
  return {
    "volume restores": [new VolumeRestorePass(newId)],
    // A test must wait for a backup that is due at the same time, so the backup starts first.
    backups: [new BackupPass(newId), new RestoreTestPass(newId)],
  };
}

export { backupHandlers as handlers } from "./handlers.ts";

export const operations: Operations = [backups, restores, restoreTests];

export { alerts } from "./alerts.ts";
