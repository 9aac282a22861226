// Limits how long a command waits for tasks to open their routed ports outside an update, where no manager applies the
// progress deadline.

import { printDuration } from "../../../../../proto/base/units.ts";
import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { PortDeadline, reportsClosedPorts } from "../../../../../proto/model/routes/port-deadline.ts";
import { updatePlanOf } from "../../../../../proto/model/service/update-plan.ts";
import { mayBeMigrating } from "../../../../../proto/model/task/slow-start.ts";

export class PortWait {
  /** By task ID, on this host's clock. */
  #waiting = new Map<string, { task: NormalizedTask; sinceMs: number; changedMs: number }>();

  /** As of the last check. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Returns the error once a task has waited too long. */
  check(service: NormalizedService, tasks: readonly NormalizedTask[], nowMs: number): string | undefined {
    const deadline = new PortDeadline(service, () => tasks);
    const { progressDeadlineMs } = updatePlanOf(service.spec.update);
    const earlier = this.#waiting;
    this.#waiting = new Map();
    for (const task of tasks.filter((each) => each.specVersion === service.specVersion && reportsClosedPorts(each))) {
      const seen = earlier.get(task.id) ?? { task, sinceMs: nowMs, changedMs: nowMs };
      const changedMs = seen.task.meta.updatedAtMs === task.meta.updatedAtMs ? seen.changedMs : nowMs;
      this.#waiting.set(task.id, { ...seen, task, changedMs });
      if (mayBeMigrating(task)) continue;
      if (nowMs < Math.min(deadline.wrongAt(task, changedMs), seen.sinceMs + progressDeadlineMs)) continue;
      const limitMs = deadline.limitMs(task);
      return [
        `service did not converge within ${printDuration(limitMs)}: task ${taskName(task)}: ${task.status.error}`,
        "To wait longer, set --update-progress-deadline.",
      ].join("\n");
    }
    return undefined;
  }
}
