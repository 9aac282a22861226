// Assembles the features' handlers into the cluster API. Reads use the last committed state, and writes resolve once durable.

import { type HandlerDeps, MANAGER_FEATURES } from "../features/catalog.ts";
import { intercept, rpcName } from "../../proto/rpc/intercept.ts";
import { ControlService } from "../../proto/gen/control.ts";
import { preconditionError } from "../../proto/base/errors.ts";
import type { ClusterControl } from "../mechanisms/calls/cluster-control.ts";
import { newestBackupFinder } from "../features/volume-backups/choose.ts";
import { getQuotaUse } from "./deployer/quotas/use.ts";
import { type OperationDeps, operationHandlers } from "./operations.ts";

export type ControlDeps = HandlerDeps & OperationDeps;

const UNIMPLEMENTED = intercept(ControlService, ({ name }) => {
  throw preconditionError(`this build of tsswarm has no feature that answers ${rpcName(name)}`);
});

export function createControl(deps: ControlDeps): ClusterControl {
  const control = { ...UNIMPLEMENTED };
  const all = { ...deps, newestBackup: newestBackupFinder(deps) };
  for (const { handlers } of MANAGER_FEATURES) Object.assign(control, handlers?.(all));
  // These span all features: a cancellation calls the handler of the operation's feature, and quotas count everything.
  Object.assign(
    control,
    operationHandlers(deps, () => control),
  );
  control.getQuotaUse = (request, context) => getQuotaUse(deps, request, context);
  return control;
}
