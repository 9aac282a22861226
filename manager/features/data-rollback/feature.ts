// Registers the call that plans a rollback with data. The rollback itself is a deployment (lifecycle/stacks/).

import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { type DataRollbackDeps, planDataRollback } from "./plan.ts";

export function handlers(deps: DataRollbackDeps): FeatureHandlers {
  return { planDataRollback: (request, context) => planDataRollback(deps, request, context) };
}
