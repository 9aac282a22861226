// Registers the pass that chooses the tasks' nodes.

import type { StagedPasses } from "../registration/stages.ts";
import { SchedulePass } from "./schedule.ts";

export function passes(): StagedPasses {
  return { placement: [new SchedulePass()] };
}
