// Describes what the user loses by a rollback with data. Pure.

import { ago } from "../../../../proto/base/units.ts";
import type { DataRollbackPlan } from "../../../../proto/gen/release-data.ts";
import { printStateTime } from "../../../../proto/model/volume/time.ts";

export function dataLossText({ before, uncovered, volumes }: DataRollbackPlan, nowMs: number): string {
  return [
    `This stops the stack, and returns its data to just before release ${before}. These writes will be lost:`,
    ...volumes.map(({ atMs, name }) => `  ${name}: all since ${printStateTime(atMs)} (${ago(atMs, nowMs)})`),
    ...(uncovered.length === 0 ? [] : ["These mounts are not covered, and keep their current data:"]),
    ...uncovered.map(({ name, why }) => `  ${name}: ${why}`),
    'The replaced data goes to the trash: see "tsswarm trash ls".',
  ].join("\n");
}
