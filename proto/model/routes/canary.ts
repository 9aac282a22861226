// Divides a service's requests between its two versions during a traffic canary. It reads only the stored service and
// task, so the share is in effect before the first new task exists, and until a rollback has removed the last one.

import type { TrafficCanary, UpdateStatus } from "../../gen/objects.ts";
import type { NormalizedService, NormalizedTask, NormalizedTaskSpec } from "../objects.ts";
import { isCompleted, isRollback } from "../service/update-plan.ts";
import { workingSpecOf } from "../service/working-spec.ts";
import { sameButPlacement } from "../task/version.ts";

/** Returns the traffic canary that holds the update, until it is promoted or rolled back. */
export function pendingCanary(status: UpdateStatus | undefined): TrafficCanary | undefined {
  return status !== undefined && status.canary > 0 ? status.trafficCanary : undefined;
}

/** The fraction of requests for the canary tasks, or 0 if all tasks get equal shares. */
export function canaryShare(service: NormalizedService): number {
  return baselineOf(service) === undefined ? 0 : (service.updateStatus?.trafficCanary?.share ?? 0);
}

/** Any version but the baseline counts, including an earlier canary that is still being removed. */
export function isCanaryTask(service: NormalizedService, task: NormalizedTask): boolean {
  const baseline = baselineOf(service);
  return baseline !== undefined && !sameButPlacement(task.spec, baseline);
}

/** The version that gets the remaining requests. A rollback keeps `trafficCanary` only if it returns to that version. */
function baselineOf(service: NormalizedService): NormalizedTaskSpec | undefined {
  const { updateStatus: status } = service;
  if (status?.trafficCanary === undefined || isCompleted(status)) return undefined;
  if (isRollback(status)) return service.spec.task;
  return status.canary > 0 ? workingSpecOf(service)?.task : undefined;
}
