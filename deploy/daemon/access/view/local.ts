// Hides what a viewer, or a deployer outside their stacks, may not see in the node's RPCs.

import { LocalService } from "../../../../proto/gen/local.ts";
import { denied } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { intercept, rpcName } from "../../../../proto/rpc/intercept.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import type { GateDeps } from "../deps.ts";

export function restrictLocalReads(_deps: GateDeps, user: NormalizedUser): Handlers<LocalService> {
  return intercept(LocalService, ({ name }) => {
    throw denied(user, `may not call ${rpcName(name)}`);
  });
}
