// Whether the current version of a service has run, decided when the service is changed: the answer says what a later automatic
// rollback returns to.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { WholeService, WholeServiceSpec } from "../../proto/model/objects.ts";
import { isJob } from "../../proto/model/service-mode.ts";
import { TaskState, wantsToRun } from "../../proto/model/task-state.ts";
import { currentPlan, isCompleted, isPaused, isUnderWay } from "../../proto/model/update-plan.ts";
import { workingSpecOf } from "../../proto/model/working-spec.ts";
import type { ReadTx } from "../store/tx.ts";

/** The current spec if it has run or there is no other, else the last one that did. */
export function lastWorkingSpec(tx: ReadTx, service: WholeService, now: UnixMs): WholeServiceSpec {
  const earlier = workingSpecOf(service);
  return earlier === undefined || hasRun(tx, service, now) ? service.spec : earlier;
}

/** Its update completed with a task that ran, or it is on every node that has a task and has run for the monitoring period. */
function hasRun(tx: ReadTx, service: WholeService, now: UnixMs): boolean {
  const { updateStatus: status } = service;
  if (isJob(service.spec) || (isCompleted(status) && service.workingSpec === undefined)) return true;
  const placed = tx.tasks
    .byService(service.id)
    .filter((task) => wantsToRun(task.desiredState) && task.status.state >= TaskState.ASSIGNED);
  if (placed.some(({ specVersion }) => specVersion !== service.specVersion)) return false;
  const latest = now - currentPlan(service).monitorMs;
  const steady = placed.filter((task) => task.status.state === TaskState.RUNNING && task.runningAtMs <= latest);
  // Outside an update, one task that is being restarted says nothing against the version.
  return steady.length > 0 && (steady.length === placed.length || !(isUnderWay(status) || isPaused(status)));
}
