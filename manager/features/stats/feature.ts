// Registers the call for resource usage.

import { type StatsDeps, stats } from "./stats.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";

export function handlers(deps: StatsDeps): FeatureHandlers {
  return { stats: (request, context) => stats(deps, request, context) };
}
