// Recognizes the temporary jobs of `service run` and their tasks.

import type { NormalizedServiceSpec } from "../objects.ts";

/** As in `docker run`, the exit code for a failure that is not the command's own. */
export const RUN_FAILED = 125;

/** On an anonymous volume of a `service run --at`: the ID of the scratch copy that is mounted instead. */
export const SCRATCH_LABEL = "tsswarm.scratch";

export function isOneOff({ task }: Pick<NormalizedServiceSpec, "task">): boolean {
  return task.oneOff !== undefined;
}
