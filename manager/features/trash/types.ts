// What the handlers of the trash depend on.

import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { BackupDeps } from "../volume-backups/types.ts";

export interface TrashDeps extends BackupDeps {
  /** Absent for callers with full access. If it is set, so is `backupAccess`. */
  readonly deployer?: NormalizedUser;
}
