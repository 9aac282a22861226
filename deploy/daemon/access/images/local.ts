// The node's image RPCs as a deployer may use them.

import { LocalService } from "../../../../proto/gen/local.ts";
import { denied } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { intercept, rpcName } from "../../../../proto/rpc/intercept.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import type { GateDeps } from "../deps.ts";

export function restrictLocalImages(_deps: GateDeps, user: NormalizedUser): Handlers<LocalService> {
  return intercept(LocalService, ({ name }) => {
    throw denied(user, `may not call ${rpcName(name)}`);
  });
}
