// Registers the calls behind `--plan`.

import { type PlanDeps, planService } from "./plan.ts";
import { type PlanDrainDeps, planDrain } from "./drain.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";

export function handlers(deps: PlanDeps & PlanDrainDeps): FeatureHandlers {
  return {
    planService: (request, context) => planService(deps, request, context),
    planDrain: (request, context) => planDrain(deps, request, context),
  };
}
