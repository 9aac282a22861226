// Registers the pass that limits how far volumes grow by themselves.

import type { PassBasics } from "../../mechanisms/registration/feature.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { GrowthLimitPass } from "./limit-pass.ts";

export function passes({ newId }: PassBasics): StagedPasses {
  return { cleanup: [new GrowthLimitPass(newId)] };
}
