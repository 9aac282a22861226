// Registers the call behind `tsswarm why`.

import { type WhyDeps, why } from "./why.ts";
import type { TermBasics, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { Advisor } from "../autoscale/advisor.ts";

export function handlers(deps: WhyDeps & TermBasics): FeatureHandlers {
  const explainScaling: WhyDeps["explainScaling"] = (view, service) =>
    deps.termState.of(Advisor).explain(view, service, deps.clock.now());
  return { why: (request, context) => why({ ...deps, explainScaling }, request, context) };
}
