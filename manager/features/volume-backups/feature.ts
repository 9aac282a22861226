// Registers the passes, calls and alerts that back up volumes, restore them and test their backups.

import type { PassBasics, TermBasics, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { VolumeRestorePass } from "../../mechanisms/volumes/backups/restore-pass.ts";
import { BackupPass } from "../../mechanisms/volumes/backups/backup-pass.ts";
import { RestoreTestPass } from "../../mechanisms/volumes/restore-tests/pass.ts";
import type { BackupDeps } from "./types.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import { backupHandlers } from "./handlers.ts";
import { RepositoryActivity } from "./repository/activity.ts";
import type { Operations } from "../../operations/blockers.ts";
import { backups, restoreTests, restores } from "../../mechanisms/volumes/operations/backups.ts";

export function passes({ newId }: PassBasics): StagedPasses {
  return {
    "volume restores": [new VolumeRestorePass(newId)],
    // A test must wait for a backup that is due at the same time, so the backup starts first.
    backups: [new BackupPass(newId), new RestoreTestPass(newId)],
  };
}

export function handlers(deps: BackupDeps & NodeQueryDeps & TermBasics): FeatureHandlers {
  return backupHandlers({ ...deps, repositoryActivity: deps.termState.of(RepositoryActivity) });
}

export const operations: Operations = [backups, restores, restoreTests];

export { alerts } from "./alerts.ts";
