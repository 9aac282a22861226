// Confines a deployer to restoring the items of their stacks.

import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { restoreTrash } from "../../features/trash/restore.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import type { ControlDeps } from "../create-control.ts";
import { accessOf } from "./backups.ts";
import { guardedStore } from "./guard.ts";

/** `deps.store` is unguarded, because the restore of each kind of item checks the user in its transaction. */
export function ownTrash(deps: ControlDeps, user: NormalizedUser): Pick<ClusterControl, "restoreTrash"> {
  return {
    restoreTrash: (request, context) =>
      restoreTrash(
        { ...deps, deployer: user, guardedStore: guardedStore(deps.store, user), backupAccess: accessOf(deps, user) },
        request,
        context,
      ),
  };
}
