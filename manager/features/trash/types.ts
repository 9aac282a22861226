// What the handlers of the trash depend on.

import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { BackupDeps } from "../volume-backups/types.ts";
import type { Operations } from "../../operations/blockers.ts";
import type { Store } from "../../persistence/store/store.ts";

export interface TrashDeps extends BackupDeps {
  /** Absent for callers with full access. If it is set, so is `backupAccess`. */
  readonly deployer?: NormalizedUser;
  /** For a deployer, the store that checks their changes to secrets, configs and variables. */
  readonly guardedStore?: Store;
  readonly operations: Operations;
}
