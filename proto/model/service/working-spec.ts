// The last version of a service that ran, which an automatic rollback returns to. It is normally the previous spec. It
// is stored separately when a version that never ran was changed again, and to mark an update that completed without
// any task running.

import { UpdateConfig_FailureAction } from "../../gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../objects.ts";
import { isUpdateHeld, isRollback, isUpdateInProgress } from "./update-plan.ts";

/** Appended to the name of a service that uses a network, secret or config only in an earlier version. */
export const UNTIL_UPDATED = "(until its update is complete)";

export function workingSpecOf({ previousSpec, workingSpec }: NormalizedService): NormalizedServiceSpec | undefined {
  return workingSpec ?? previousSpec;
}

/** The current spec and every spec that a manual or automatic rollback could restore. */
export function specsOf({ previousSpec, spec, workingSpec }: NormalizedService): readonly NormalizedServiceSpec[] {
  return [spec, previousSpec, workingSpec].filter((each) => each !== undefined);
}

/** The earlier spec, while an unfinished update may still roll back to it or start tasks from it during a canary. */
export function specStillNeeded(service: NormalizedService): NormalizedServiceSpec | undefined {
  const { spec, updateStatus: status } = service;
  if (!(isUpdateInProgress(status) || isUpdateHeld(status)) || isRollback(status)) return undefined;
  const mayReturn = (status?.canary ?? 0) > 0 || spec.update.failureAction === UpdateConfig_FailureAction.ROLLBACK;
  return mayReturn ? workingSpecOf(service) : undefined;
}
