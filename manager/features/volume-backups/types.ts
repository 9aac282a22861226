// What the backup handlers depend on.

import type { Clock } from "../../../proto/base/clock.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { MaintenanceRequest } from "../../../proto/gen/backup-maintenance.ts";
import type { VolumeRestore } from "../../../proto/gen/backups.ts";
import type { RestoreTestRun } from "../../../proto/gen/restore-tests.ts";
import type { NodeNeeds } from "../../../proto/gen/volumes.ts";
import type { Repositories, StoredBackup } from "../../../proto/model/volume/repository.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { ImageSources } from "../../mechanisms/dispatcher/images/sources.ts";
import type { AuthorizedRestore, NewRestore } from "../../mechanisms/volumes/backups/begin-restore.ts";
import type { TestPlan } from "../../mechanisms/volumes/restore-tests/plan.ts";
import type { TermState } from "../../mechanisms/registration/term-state.ts";

export interface BackupDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  /** Absent if this manager cannot use backup destinations. */
  readonly repositories?: Repositories | undefined;
  readonly termState: TermState;
  readonly imageRights?: Pick<ImageSources, "send"> | undefined;
  /** Absent for callers with full access. */
  readonly backupAccess?: BackupAccess;
}

/** Confines a deployer to their stacks. */
export interface BackupAccess {
  /** Restricts the nodes on which the caller may put data. */
  readonly limits: NodeNeeds;
  readonly restoreOptions: NewRestore["restoreOptions"];
  /** If the caller has a limit, returns a function that throws PermissionDenied unless another backup fits. */
  readonly admitBackup: (signal: AbortSignal) => Promise<((view: ReadTx) => void) | undefined>;
  /** Both throw PermissionDenied. `isOwn` says that this destination made the backup. */
  readonly requireHousekeeping: (request: MaintenanceRequest) => void;
  readonly requireRemoval: (backup: StoredBackup & { readonly isOwn: boolean }) => void;
  /** Returns a function that maps a volume's name and label to the caller's stack, or to undefined. */
  readonly stacksOf: (view: ReadTx) => (volume: string, label: string) => string | undefined;
  /** Returns the volume's stack. Throws PermissionDenied unless it is the caller's. */
  readonly requireVolume: (view: ReadTx, volume: string) => string;
  /** Throws PermissionDenied if the restore creates a volume for another owner. */
  readonly requireCancel: (view: ReadTx, restore: VolumeRestore) => void;
  /** Throws PermissionDenied unless the caller may run the test's command. */
  readonly requireTest: (view: ReadTx, plan: TestPlan) => void;
  /** Throws PermissionDenied unless the caller may watch and cancel it. */
  readonly requireTestRun: (run: RestoreTestRun | undefined) => void;
  /**
   * Throws PermissionDenied unless the restored volume, and every service that would use it, is of the backup's stack,
   * and no data on another node is given up.
   */
  readonly requireRestore: (view: ReadTx, restore: AuthorizedRestore) => void;
}
