// The last version of a service that ran, which an automatic rollback returns to. It is the previous spec unless a change was made to
// a version that had not run yet. It is stored then, and as the mark of an update that completed without a task that ran.

import { UpdateConfig_FailureAction } from "../gen/specs.ts";
import type { WholeService, WholeServiceSpec } from "./objects.ts";
import { holdsBack, isRollback, isUnderWay } from "./update-plan.ts";

/** Follows the name of a service that keeps a network, secret or config only for an earlier version. */
export const UNTIL_UPDATED = "(until its update is complete)";

export function workingSpecOf({ previousSpec, workingSpec }: WholeService): WholeServiceSpec | undefined {
  return workingSpec ?? previousSpec;
}

/** The current spec, and every one that a manual or an automatic rollback could restore. */
export function specsOf({ previousSpec, spec, workingSpec }: WholeService): readonly WholeServiceSpec[] {
  return [spec, previousSpec, workingSpec].filter((each) => each !== undefined);
}

/** The earlier version, while an unfinished update may roll back to it or add tasks of it behind a canary. */
export function specStillNeeded(service: WholeService): WholeServiceSpec | undefined {
  const { spec, updateStatus: status } = service;
  if (!(isUnderWay(status) || holdsBack(status)) || isRollback(status)) return undefined;
  const mayReturn = (status?.canary ?? 0) > 0 || spec.update.failureAction === UpdateConfig_FailureAction.ROLLBACK;
  return mayReturn ? workingSpecOf(service) : undefined;
}
