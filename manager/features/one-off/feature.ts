// Registers the calls of `service run`, and the workers that remove abandoned runs and keep the jobs of scratch copies.

import { type RunDeps, runService, watchRun } from "./handlers.ts";
import type { Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { removeAbandonedRuns, type RemovalDeps } from "./keep-alive.ts";
import { keepScratchJobs } from "./scratch/jobs.ts";

export function workers(deps: RemovalDeps): readonly Worker[] {
  return [(signal) => removeAbandonedRuns(deps, signal), (signal) => keepScratchJobs(deps, signal)];
}

export function handlers(deps: RunDeps): FeatureHandlers {
  return {
    runService: (request, context) => runService(deps, request, context),
    watchRun: (request, context) => watchRun(deps, request, context),
  };
}
