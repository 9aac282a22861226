// Registers the call behind `tsswarm whatif`.

import { type LeaderWhatIfDeps, whatIfDepsOf } from "./leader-deps.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { handleWhatIf } from "./handler.ts";

export function handlers(deps: LeaderWhatIfDeps): FeatureHandlers {
  return { whatIf: (request, { signal }) => handleWhatIf(whatIfDepsOf(deps), request, signal) };
}
