// Recognizes the temporary jobs of `service run` and their tasks.

import type { Feature } from "../feature-finder.ts";
import type { NormalizedServiceSpec } from "../objects.ts";

/** Older nodes would start the command without its client, and older leaders would never remove the job. */
export const ONE_OFF: Feature = {
  level: 4,
  what: "service run",
  fields: ["TaskSpec.oneOff?", "ServiceSpec.task.oneOff?"],
  otherwise: "refuse",
  onNodes: true,
};

/** As in `docker run`, the exit code for a failure that is not the command's own. */
export const RUN_FAILED = 125;

export function isOneOff({ task }: Pick<NormalizedServiceSpec, "task">): boolean {
  return task.oneOff !== undefined;
}
