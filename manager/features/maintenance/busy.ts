// The work in progress that an upgrade or a reboot must not interrupt.

import { preconditionError } from "../../../proto/base/errors.ts";
import { isMaintenanceActive, maintenanceOf, revertibleUpgrade } from "../../../proto/model/maintenance/state.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { isRecovering } from "../../../proto/model/recovery.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { pendingOperations } from "../../lifecycle/volumes/operations.ts";
import { liveServices, theCluster } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function checkNoMaintenance(view: ReadTx): void {
  const maintenance = maintenanceOf(view);
  if (isMaintenanceActive(maintenance))
    throw preconditionError(
      `${maintenance?.upgrade === undefined ? "a rolling reboot" : "an upgrade"} is in progress: wait until it ends`,
    );
  const upgrade = revertibleUpgrade(view);
  if (upgrade !== undefined)
    throw preconditionError(
      `the upgrade to ${upgrade.version} is not finished: run "tsswarm system upgrade --finish" or "tsswarm system upgrade --rollback"`,
    );
}

export function busyReasons(view: ReadTx): string[] {
  const { restore, rootCa } = theCluster(view);
  return [
    ...view.deployments.all().flatMap((each) => (hasEnded(each) ? [] : `stack ${each.stack} is being deployed`)),
    ...liveServices(view).flatMap(({ spec, updateStatus }) =>
      isUpdateInProgress(updateStatus) ? `service ${spec.name} is being updated` : [],
    ),
    ...pendingOperations(view).map(({ kind, volume }) => `a ${kind} of volume ${volume} is in progress`),
    ...view.nodes
      .all()
      .flatMap((node) => (node.role === node.spec.role ? [] : `the role of ${nodeName(node)} is changing`)),
    ...(rootCa.rotation === undefined ? [] : ["the root CA is being rotated"]),
    ...(restore !== undefined || isRecovering(view) ? ["the cluster is being restored"] : []),
  ];
}
