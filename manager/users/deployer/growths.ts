// Lets a deployer cancel the growths that only their own services request, because cancelling rolls those services back.

import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { denied, ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { ClusterControl } from "../../control/cluster-control.ts";
import type { ControlDeps } from "../../control/create-control.ts";
import { cancelOperation } from "../../control/volumes/cancel.ts";
import type { ReadTx } from "../../store/tx.ts";
import { servicesOn } from "../../volumes/replicas/desired.ts";
import { growthsOf } from "../../volumes/replicas/growth.ts";
import { stackOf } from "./review.ts";

/** `deps.store` is unguarded, because the user is checked in the transaction. */
export function cancelOwnGrowth(deps: ControlDeps, user: NormalizedUser): ClusterControl["cancelVolumeOperation"] {
  const admitGrowth = (view: ReadTx, home: NormalizedVolumeCopy): void => {
    const services = servicesOn(view, home);
    const others = services.filter(({ spec }) => !ownsStack(user, stackOf(spec)));
    const isForOthers = others.flatMap((other) => growthsOf(view, other)).some((growth) => growth.home.id === home.id);
    if (isForOthers || others.length === services.length)
      throw denied(
        user,
        `may not cancel a growth of volume ${home.name} from outside their stacks: that requires the admin role`,
      );
  };
  return async (request, { signal }) => {
    if (request.kind !== "growth")
      throw denied(user, "may not cancel a move or a failover: that requires the admin role");
    return cancelOperation({ ...deps, admitGrowth }, request, signal);
  };
}
