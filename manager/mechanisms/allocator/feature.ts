// Registers the pass that allocates addresses and ports.

import type { PassBasics } from "../registration/feature.ts";
import type { StagedPasses } from "../registration/stages.ts";
import { AllocatePass } from "./allocate.ts";

export function passes({ newId }: PassBasics): StagedPasses {
  return { addresses: [new AllocatePass(newId)] };
}
