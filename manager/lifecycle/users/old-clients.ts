// Rejects the changes to a user that a client of 0.4.0 would make without the default for user namespaces, or without
// asking (deploy/client/operations/user/safeguards.ts).

import { preconditionError } from "../../../proto/base/errors.ts";
import { UserRole } from "../../../proto/gen/users.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { rootGrants } from "../../../proto/model/users/root-grants.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

type Spec = NormalizedUser["spec"];

/** Throws FailedPrecondition. During the upgrade, an older manager may have dropped the flag of a newer client. */
export function checkNeedsNoSafeguards(
  view: ReadTx,
  { before, spec }: { readonly before?: Spec; readonly spec: Spec },
): void {
  if (spec.role !== UserRole.DEPLOYER || !isMigrated(view, 5)) return;
  const rejection = (what: string): Error =>
    preconditionError(`this client is too old to ${what}: upgrade it, or run the command on a manager`);
  const had = rootGrants(before?.allow ?? []);
  for (const grant of rootGrants(spec.allow).keys())
    if (!had.has(grant)) throw rejection(`ask before the grant ${grant}, which amounts to root`);
  if (before?.role !== UserRole.DEPLOYER && !spec.limits.requireUserns)
    throw rejection("give a new deployer user namespaces by default");
}
