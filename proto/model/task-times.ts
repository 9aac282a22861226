// Applies a reported status to a task and records when the manager received it. Delays are measured from the manager's
// timestamps, because agents' clocks differ.

import type { UnixMs } from "../base/clock.ts";
import type { TaskStatus } from "../gen/objects.ts";
import type { WholeTask } from "./objects.ts";
import { TaskState, isEnded } from "./task-state.ts";

export function withStatus(task: WholeTask, status: TaskStatus, now: UnixMs): WholeTask {
  const runs = status.state === TaskState.RUNNING && task.runningAtMs === 0;
  const ends = isEnded(status.state) && task.endedAtMs === 0;
  return {
    ...task,
    status,
    runningAtMs: runs ? now : task.runningAtMs,
    endedAtMs: ends ? now : task.endedAtMs,
  };
}
