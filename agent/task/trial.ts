// Preparing a standby whose host ports may still be held by the task it replaces. Its container is made without networks and removed
// again, which finds what would make it fail (image, mounts, user, disk space). The real container is made when the task starts.

import type { WholeTask } from "../../proto/model/objects.ts";
import { isFixedPort } from "../../proto/model/port.ts";
import { TaskState } from "../../proto/model/task-state.ts";

export function needsTrial(task: WholeTask): boolean {
  return task.desiredState === TaskState.READY && mayHaveTrial(task);
}

/** True throughout the task's life, so also for a daemon that restarts after the trial. */
export function mayHaveTrial({ ports, replaces }: WholeTask): boolean {
  return replaces !== "" && ports.some(isFixedPort);
}

export function withoutNetworks(task: WholeTask): WholeTask {
  return { ...task, networks: [], ports: [] };
}
