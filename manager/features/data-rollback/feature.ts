// Registers the calls that ask the nodes about the snapshots of releases. A rollback is a deployment (lifecycle/stacks/).

import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { listReleasesWithData } from "./list.ts";
import { type DataRollbackDeps, planDataRollback } from "./plan.ts";

export function handlers(deps: DataRollbackDeps): FeatureHandlers {
  return {
    listReleases: (request, { signal }) => listReleasesWithData(deps, request, signal),
    planDataRollback: (request, context) => planDataRollback(deps, request, context),
  };
}
