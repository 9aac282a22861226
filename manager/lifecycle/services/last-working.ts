// Decides, when a service changes, whether its current version has run. That determines the target of a later automatic
// rollback.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { sameRouteTargets } from "../../../proto/model/routes/targets.ts";
import { isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { TaskState, isFailed, wantsToRun } from "../../../proto/model/task/state.ts";
import { currentPlan, isCompleted, isPaused, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../proto/model/service/working-spec.ts";
import { withLastingRenewal } from "../../mechanisms/volumes/renewal.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Returns the current spec if its tasks have run or it is the only one, otherwise the last spec that ran. */
export function lastWorkingSpec(tx: ReadTx, service: NormalizedService, now: UnixMs): NormalizedServiceSpec {
  const earlier = workingSpecOf(service);
  return earlier === undefined || makesSameTasks(earlier, service.spec) || hasRun(tx, service, now)
    ? service.spec
    : earlier;
}

/** The spec that a failed deploy returns to. A stopped service stays stopped, although its spec may never have run. */
export function specAfterFailedDeploy(tx: ReadTx, service: NormalizedService, now: UnixMs): NormalizedServiceSpec {
  const isStopped = replicasOf(service.spec) === 0 && service.spec.autoscale === undefined;
  if (isStopped) return service.spec;
  return withLastingRenewal(tx, { earlier: lastWorkingSpec(tx, service, now), current: service.spec });
}

/** Whether the current spec can return after a failed deploy without harm: it is paused, or has not failed so far. */
export function mayReturn(tx: ReadTx, { id, specVersion, updateStatus: status }: NormalizedService): boolean {
  if ((status?.canary ?? 0) > 0) return false;
  if (isPaused(status)) return true;
  return !tx.tasks.byService(id).some((task) => task.specVersion === specVersion && isFailed(task.status.state));
}

/** Whether the update to the current spec has stopped because its tasks fail. */
export function hasFailed({ updateStatus: status }: NormalizedService): boolean {
  return isPaused(status) && status.failedSlots.length > 0;
}

export function makesSameTasks(a: NormalizedServiceSpec, b: NormalizedServiceSpec): boolean {
  return equalValues(a.task, b.task) && equalValues(a.endpoint.ports, b.endpoint.ports) && sameRouteTargets(a, b);
}

/** True if its update completed with a running task, or all placed tasks have it and ran for the monitor period. */
function hasRun(tx: ReadTx, service: NormalizedService, now: UnixMs): boolean {
  const { updateStatus: status } = service;
  if (isJob(service.spec) || (isCompleted(status) && service.workingSpec === undefined)) return true;
  if (pendingCanary(status) !== undefined) return false;
  const placed = tx.tasks
    .byService(service.id)
    .filter((task) => wantsToRun(task.desiredState) && task.status.state >= TaskState.ASSIGNED);
  if (placed.some(({ specVersion }) => specVersion !== service.specVersion)) return false;
  const latest = now - currentPlan(service).monitorMs;
  const steady = placed.filter((task) => task.status.state === TaskState.RUNNING && task.runningAtMs <= latest);
  // Outside an update, a task that is being restarted does not count against the version.
  return steady.length > 0 && (steady.length === placed.length || !(isUpdateInProgress(status) || isPaused(status)));
}
