// Counts the running, desired and completed tasks of a service, as Docker does for `service ls`.

import type { ServiceWithCounts } from "../../../proto/gen/control.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isJob, maxConcurrentOf, replicasOf } from "../../../proto/model/service/mode.ts";
import { TaskState, isTerminal, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { isOnDownNode } from "../../store/lookups.ts";
import type { ReadTx } from "../../store/tx.ts";

export function serviceWithCounts(view: ReadTx, service: NormalizedService): ServiceWithCounts {
  const tasks = view.tasks.byService(service.id);
  return {
    service,
    runningTasks: tasks.filter((task) => countsAsRunning(view, task)).length,
    desiredTasks: replicasOf(service.spec) ?? maxConcurrentOf(service.spec) ?? nodesWanted(tasks),
    completedTasks: isJob(service.spec) ? completed(service, tasks) : 0,
  };
}

/** The desired count of a global service: the nodes that should run a task. */
function nodesWanted(tasks: readonly NormalizedTask[]): number {
  const wanted = tasks.filter((task) => wantsToRun(task.desiredState) && !isTerminal(task.status.state));
  return new Set(wanted.map((task) => task.nodeId)).size;
}

/** Counts only the latest run. */
function completed({ jobStatus }: NormalizedService, tasks: readonly NormalizedTask[]): number {
  return tasks.filter((task) => task.jobIteration === jobStatus?.iteration && task.status.state === TaskState.COMPLETE)
    .length;
}

/** The task is running, should be running, and its node is not known to be down. */
function countsAsRunning(view: ReadTx, task: NormalizedTask): boolean {
  return isServing(task) && !isOnDownNode(view, task);
}
