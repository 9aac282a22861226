// Counts the running, desired and completed tasks of a service, as Docker does for `service ls`.

import type { ServiceWithCounts } from "../../gen/control.ts";
import { isDown } from "../node.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../objects.ts";
import { TaskState, isServing, isTerminal, wantsToRun } from "../task/state.ts";
import { isJob, maxConcurrentOf, replicasOf } from "./mode.ts";

export type TaskCounts = Pick<ServiceWithCounts, "runningTasks" | "desiredTasks" | "completedTasks">;

/** A task counts as running if it is running, should be running, and its node is not known to be down. */
export function taskCounts(
  service: NormalizedService,
  tasks: readonly NormalizedTask[],
  nodes: { get(id: string): NormalizedNode | undefined },
): TaskCounts {
  const isUp = (task: NormalizedTask): boolean => isServing(task) && !isDown(nodes.get(task.nodeId));
  return {
    runningTasks: tasks.filter(isUp).length,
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
