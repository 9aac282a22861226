// Reports a deployer's totals, as the checks of their limits count them.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { RefRequest } from "../../../../proto/gen/control.ts";
import { QuotaUse, UserRole } from "../../../../proto/gen/users.ts";
import { denied, limitedUser } from "../../../../proto/model/users/permissions.ts";
import { SELF } from "../../../../proto/model/users/user.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import type { BackupDeps } from "../../../features/volume-backups/types.ts";
import { currentUser, resolveUser } from "../../../lifecycle/users/users.ts";
import { taskTotals } from "../limits.ts";
import { Review } from "../review.ts";
import { backupTotal } from "./backups.ts";
import { volumeTotal } from "../../../lifecycle/users/quotas/total.ts";

export async function getQuotaUse(deps: BackupDeps, { ref }: RefRequest, context: CallContext): Promise<QuotaUse> {
  const caller = limitedUser(context);
  if (caller !== undefined && ref !== SELF)
    throw denied(caller, `may read only their own quotas: specify "${SELF}" as the user`);
  const user = ref === SELF ? currentUser(context) : resolveUser(deps.store.view(), ref);
  if (user.spec.role !== UserRole.DEPLOYER) return QuotaUse.create();
  if (user.suspended) throw preconditionError(`user ${user.spec.name} is suspended: resume them first`);
  const backups = await backupTotal(deps, user, context.signal);
  const review = new Review(deps.store.view(), user);
  return QuotaUse.create({ ...taskTotals(review), volumeBytes: volumeTotal(review), backups });
}
