// Registers the worker that measures autoscaled services, and the pass that scales them.

import type { PassBasics, TermBasics, Worker } from "../../mechanisms/registration/feature.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { AutoscalePass } from "./autoscale-pass.ts";
import { Advisor } from "./advisor.ts";
import { type AutoscalerOptions, Autoscaler } from "./autoscaler.ts";

export function passes({ termState }: PassBasics): StagedPasses {
  return { "service specs": [new AutoscalePass(termState.of(Advisor))] };
}

export function workers(deps: Omit<AutoscalerOptions, "advisor"> & TermBasics): readonly Worker[] {
  return [(signal) => new Autoscaler({ ...deps, advisor: deps.termState.of(Advisor) }).run(signal)];
}
