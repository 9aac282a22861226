// Authorizes users' calls of the cluster API on the leader, whichever manager and protocol they arrived by. The user is
// looked up for every call, so a change takes effect at once.

import { ControlService } from "../../proto/gen/control.ts";
import { permissionOf, requirePermission } from "../../proto/model/users/calls.ts";
import { limitedUser } from "../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../proto/model/users/user.ts";
import { intercept, invoke } from "../../proto/rpc/intercept.ts";
import type { ClusterControl } from "../mechanisms/calls/cluster-control.ts";
import type { ControlDeps } from "./create-control.ts";
import { deployerControl } from "./deployer/control.ts";
import { findUser } from "../lifecycle/users/directory.ts";
import { admitImages } from "./deployer/images.ts";
import type { AdmissionDeps } from "../lifecycle/users/images/admit.ts";
import { CONTROL_PERMISSIONS } from "../../proto/model/users/control-permissions.ts";
import { withHiddenNames } from "./scope/answers.ts";
import { scopedReads } from "./scope/reads.ts";
import { scopeOf } from "../lifecycle/users/scope/scope.ts";
import { restrictReads } from "./view/control.ts";

/** Other callers pass unchanged: the access table and `checkOperator` have admitted them. */
export function authorizeControl(control: ClusterControl, deps: ControlDeps & AdmissionDeps): ClusterControl {
  return intercept(ControlService, (call) => {
    const { caller } = call.context;
    if (caller.kind !== "user") return invoke(control, call);
    const rule = CONTROL_PERMISSIONS[call.name];
    const authorized = (): NormalizedUser => {
      const found = findUser(deps.store.view(), caller.keyHash, deps.clock.now());
      requirePermission(found, rule);
      return found;
    };
    const user = authorized();
    const context = { ...call.context, user };
    if (limitedUser(context) === undefined) return invoke(control, { ...call, context });
    // Admitting an image can take minutes, in which the user may lose their rights, so they are authorized again after
    // it.
    const own = intercept(ControlService, (admitted) =>
      invoke(deployerControl(deps, authorized(), caller.typedNames), admitted),
    );
    const scope = scopeOf(deps.store.view(), user);
    if (scope === undefined) return invoke(restrictReads(control, deps, user), { ...call, context });
    const handlers = permissionOf(rule) === "deploy" ? admitImages(own, deps, user) : scopedReads(control, deps, scope);
    return withHiddenNames(scope, { ...call, context }, (noted) => invoke(restrictReads(handlers, deps, user), noted));
  });
}
