// The conditions of a service that need a user's attention but raise no alert. Pure.

import { plural } from "../../base/text.ts";
import type { NormalizedService, NormalizedTask } from "../objects.ts";
import { pendingCanary } from "../routes/canary.ts";
import { isPaused } from "../service/update-plan.ts";
import { groupBySlot, isUnschedulable, slotFailure } from "../task/slots.ts";
import { TaskState, isFailed, wantsToRun } from "../task/state.ts";
import { type Finding, updateFailed } from "./conditions.ts";

export function cannotBeScheduled({ spec }: NormalizedService, tasks: readonly NormalizedTask[]): Finding {
  const [first, ...others] = tasks.filter(isUnschedulable);
  if (first === undefined) return "well";
  const count = others.length === 0 ? "" : `${others.length + 1} tasks: `;
  return { objectName: spec.name, reason: count + first.status.error };
}

/** Finds a slot whose last task failed and is not restarted. */
export function taskFailed(
  { jobStatus, spec, specVersion }: NormalizedService,
  tasks: readonly NormalizedTask[],
): Finding {
  if (!tasks.some(({ status }) => isFailed(status.state))) return "well";
  const current = tasks.filter(
    (task) => task.jobIteration === (jobStatus?.iteration ?? 0) && task.desiredState !== TaskState.REMOVE,
  );
  for (const [key, slot] of groupBySlot(current)) {
    const [last] = slot;
    if (last?.specVersion !== specVersion || !isFailed(last.status.state) || wantsToRun(last.desiredState)) continue;
    const reason = slotFailure(new Map([[key, slot]]), 0);
    if (reason !== undefined) return { objectName: spec.name, reason, taskId: last.id };
  }
  return "well";
}

/** The update is paused after a canary that has not failed, so a user must promote it or roll back. */
export function canaryWaiting(service: NormalizedService): Finding {
  const { spec, updateStatus: status } = service;
  if (!isPaused(status)) return "well";
  if (pendingCanary(status) !== undefined && status.failedSlots.length === 0)
    return { objectName: spec.name, reason: status.message };
  if (status.canary === 0 || typeof updateFailed(service) === "object") return "well";
  const tasks = `${status.canary} ${plural(status.canary, "task")}`;
  return { objectName: spec.name, reason: `update paused after its canary of ${tasks}: promote it or roll back` };
}
