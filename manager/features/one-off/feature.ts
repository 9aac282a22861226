// Registers the calls of `service run`, and the worker that removes abandoned runs.

import { type RunDeps, runService, watchRun } from "./handlers.ts";
import type { Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { removeAbandonedRuns, type RemovalDeps } from "./keep-alive.ts";

export function workers(deps: RemovalDeps): readonly Worker[] {
  return [(signal) => removeAbandonedRuns(deps, signal)];
}

export function handlers(deps: RunDeps): FeatureHandlers {
  return {
    runService: (request, context) => runService(deps, request, context),
    watchRun: (request, context) => watchRun(deps, request, context),
  };
}
