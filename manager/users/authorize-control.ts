// Authorizes users' calls of the cluster API on the leader, whichever manager and protocol they arrived by. The user is
// looked up for every call, so a change takes effect at once.

import { ControlService } from "../../proto/gen/control.ts";
import { permissionOf, requirePermission } from "../../proto/model/users/calls.ts";
import { limitedUser } from "../../proto/model/users/permissions.ts";
import { intercept, invoke } from "../../proto/rpc/intercept.ts";
import type { ClusterControl } from "../control/cluster-control.ts";
import type { ControlDeps } from "../control/create-control.ts";
import { deployerControl } from "./deployer/control.ts";
import { findUser } from "./directory.ts";
import { admitImages } from "./images/control.ts";
import type { AdmissionDeps } from "./images/admit.ts";
import { CONTROL_PERMISSIONS } from "./permissions.ts";
import { restrictReads } from "./view/control.ts";

/** Other callers pass unchanged: the access table and `checkOperator` have admitted them. */
export function authorizeControl(control: ClusterControl, deps: ControlDeps & AdmissionDeps): ClusterControl {
  return intercept(ControlService, (call) => {
    const { caller } = call.context;
    if (caller.kind !== "user") return invoke(control, call);
    const user = findUser(deps.store.view(), caller.keyHash, deps.clock.now());
    const rule = CONTROL_PERMISSIONS[call.name];
    requirePermission(user, rule);
    const context = { ...call.context, user };
    if (limitedUser(context) === undefined) return invoke(control, { ...call, context });
    const handlers = permissionOf(rule) === "deploy" ? admitImages(deployerControl(deps, user), deps, user) : control;
    return invoke(restrictReads(handlers, deps, user), { ...call, context });
  });
}
