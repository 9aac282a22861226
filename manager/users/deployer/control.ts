// The cluster API as a deployer may use it.

import { ControlService } from "../../../proto/gen/control.ts";
import { denied } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { intercept, rpcName } from "../../../proto/rpc/intercept.ts";
import type { ClusterControl } from "../../control/cluster-control.ts";
import type { ControlDeps } from "../../control/create-control.ts";

export function deployerControl(_deps: ControlDeps, user: NormalizedUser): ClusterControl {
  return intercept(ControlService, ({ name }) => {
    throw denied(user, `may not call ${rpcName(name)}`);
  });
}
