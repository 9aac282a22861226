// Limits how long a command waits for tasks to open their routed ports outside an update, where no manager applies the
// progress deadline.

import { printDuration } from "../../../../../proto/base/units.ts";
import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { PortDeadline, reportsClosedPorts } from "../../../../../proto/model/routes/port-deadline.ts";

export class PortWait {
  /** By task ID, on this host's clock. */
  #sinceMs: ReadonlyMap<string, number> = new Map();

  /** As of the last check. */
  get isWaiting(): boolean {
    return this.#sinceMs.size > 0;
  }

  /** Returns the error once a task has waited too long. */
  check(service: NormalizedService, all: Iterable<NormalizedTask>, nowMs: number): string | undefined {
    const tasks = [...all];
    const waiting = tasks.filter((task) => task.specVersion === service.specVersion && reportsClosedPorts(task));
    this.#sinceMs = new Map(waiting.map(({ id }) => [id, this.#sinceMs.get(id) ?? nowMs]));
    const deadline = new PortDeadline(service, () => tasks);
    for (const task of waiting) {
      const limitMs = deadline.limitMs(task);
      if (nowMs - (this.#sinceMs.get(task.id) ?? nowMs) < limitMs) continue;
      return [
        `service did not converge within ${printDuration(limitMs)}: task ${taskName(task)}: ${task.status.error}`,
        "The task is served as soon as it accepts connections. To wait longer, set --update-progress-deadline.",
      ].join("\n");
    }
    return undefined;
  }
}
