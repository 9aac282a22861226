// Hides what a viewer, or a deployer outside their stacks, may not see in the node's RPCs.

import { LocalService } from "../../../../proto/gen/local.ts";
import { unrestrictedCall } from "../../../../proto/model/users/calls.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { intercept } from "../../../../proto/rpc/intercept.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import type { GateDeps } from "../deps.ts";

/** Methods that are not listed here are denied, whatever their permission. */
export function restrictLocalReads({ local, manager }: GateDeps, user: NormalizedUser): Handlers<LocalService> {
  return {
    ...intercept(LocalService, () => {
      throw unrestrictedCall(user);
    }),
    version: local.version,
    async info(request, context) {
      // Workers have no users, and never load the manager.
      const { visibleInfo } = await import("../../../../manager/index.ts");
      return visibleInfo(await local.info(request, context), manager().users.scopeOf(user));
    },
    createDashboardLink: local.createDashboardLink,
    // History queries mask their results themselves, because only they have the objects.
    openPast: local.openPast,
    readPast: local.readPast,
    diffPast: local.diffPast,
  };
}
