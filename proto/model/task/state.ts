// The order and meaning of task states. A task's state only increases. So does its desired state, which the manager
// sets (SwarmKit, design/task_model).

import { TaskState } from "../../gen/objects.ts";
import type { NormalizedTask } from "../objects.ts";

export { TaskState };

const NAMES: Readonly<Record<TaskState, string>> = {
  [TaskState.NEW]: "new",
  [TaskState.PENDING]: "pending",
  [TaskState.ASSIGNED]: "assigned",
  [TaskState.ACCEPTED]: "accepted",
  [TaskState.PREPARING]: "preparing",
  [TaskState.READY]: "ready",
  [TaskState.STARTING]: "starting",
  [TaskState.RUNNING]: "running",
  [TaskState.COMPLETE]: "complete",
  [TaskState.SHUTDOWN]: "shutdown",
  [TaskState.FAILED]: "failed",
  [TaskState.REJECTED]: "rejected",
  [TaskState.REMOVE]: "remove",
  [TaskState.ORPHANED]: "orphaned",
};

/** The name in Docker's API, such as "running". */
export function taskStateName(state: TaskState): string {
  return NAMES[state];
}

/** True once a task will never run again. */
export function isTerminal(state: TaskState): boolean {
  return state > TaskState.RUNNING;
}

/** The process failed or could not be started. */
export function isFailed(state: TaskState | undefined): boolean {
  return state === TaskState.FAILED || state === TaskState.REJECTED;
}

/** True while the manager wants the task to run, or to be ready to. */
export function wantsToRun(desired: TaskState): boolean {
  return desired <= TaskState.RUNNING;
}

/** The task is running and the manager wants it to be. */
export function isServing(task: NormalizedTask): boolean {
  return task.status.state === TaskState.RUNNING && wantsToRun(task.desiredState);
}
