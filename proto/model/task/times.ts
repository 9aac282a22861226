// Applies a reported status to a task and records when the manager received it. Delays are measured from the manager's
// timestamps, because agents' clocks differ.

import type { UnixMs } from "../../base/clock.ts";
import type { TaskStatus } from "../../gen/objects.ts";
import type { NormalizedTask } from "../objects.ts";
import { TaskState, isTerminal } from "./state.ts";

export function withStatus(task: NormalizedTask, status: TaskStatus, now: UnixMs): NormalizedTask {
  const runs = status.state === TaskState.RUNNING && task.runningAtMs === 0;
  const ends = isTerminal(status.state) && task.endedAtMs === 0;
  return {
    ...task,
    status,
    runningAtMs: runs ? now : task.runningAtMs,
    endedAtMs: ends ? now : task.endedAtMs,
  };
}
