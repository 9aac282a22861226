// Decides how long a wait may see no change. Pure.

import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { drainLimitMs, mayBeDraining } from "../../../../../proto/model/routes/drain.ts";
import { updatePlanOf } from "../../../../../proto/model/service/update-plan.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { hasTaskReason } from "../../../../../proto/model/task/status.ts";
import { mayBeMigrating } from "../../../../../proto/model/task/slow-start.ts";

const STALLED_MS = 60_000;

/** Giving up stops the new tasks, so one that is starting gets as long as in an update, after its start period. */
export function stallLimitMs(service: NormalizedService, tasks: readonly NormalizedTask[]): number {
  if (tasks.some(mayBeMigrating)) return Infinity;
  const { task, update } = service.spec;
  const isStarting = tasks.some(
    ({ desiredState, status }) =>
      wantsToRun(desiredState) && status.state < TaskState.RUNNING && !hasTaskReason(status, "no-suitable-node"),
  );
  const startMs = updatePlanOf(update).progressDeadlineMs + (task.container.healthcheck?.startPeriodMs ?? 0);
  // While a stopping task drains its requests, its slot's next task waits.
  return Math.max(STALLED_MS, isStarting ? startMs : 0) + (tasks.some(mayBeDraining) ? drainLimitMs(service) : 0);
}
