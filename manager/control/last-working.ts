// Whether the current version of a service has run, decided when the service is changed: the answer says what a later automatic
// rollback returns to.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { WholeService, WholeServiceSpec } from "../../proto/model/objects.ts";
import { isJob } from "../../proto/model/service-mode.ts";
import { TaskState, wantsToRun } from "../../proto/model/task-state.ts";
import { currentPlan, hasSucceeded } from "../../proto/model/update-plan.ts";
import { workingSpecOf } from "../../proto/model/working-spec.ts";
import { slotKey } from "../store/slot-name.ts";
import type { ReadTx } from "../store/tx.ts";

/** The current spec if it has run or there is no other, else the last one that did. */
export function lastWorkingSpec(tx: ReadTx, service: WholeService, now: UnixMs): WholeServiceSpec {
  const earlier = workingSpecOf(service);
  return earlier === undefined || hasRun(tx, service, now) ? service.spec : earlier;
}

/** Its update completed, or every task that has a node is of this version and has run for the monitoring period. */
function hasRun(tx: ReadTx, service: WholeService, now: UnixMs): boolean {
  if (isJob(service.spec)) return true;
  const tasks = tx.tasks.byService(service.id);
  if (hasSucceeded(service.updateStatus, new Set(tasks.map(slotKey)).size)) return true;
  const placed = tasks.filter((task) => wantsToRun(task.desiredState) && task.status.state >= TaskState.ASSIGNED);
  const latest = now - currentPlan(service).monitorMs;
  return (
    placed.length > 0 &&
    placed.every(
      ({ runningAtMs, specVersion, status }) =>
        specVersion === service.specVersion && status.state === TaskState.RUNNING && runningAtMs <= latest,
    )
  );
}
