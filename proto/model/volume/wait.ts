// Reads volume problems from a task object, for commands that list tasks or wait for them.

import type { NormalizedTask } from "../objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../task/state.ts";
import { isPlaceholder } from "./move.ts";

/** The prefix of the manager/volumes messages that need an operator's action. Older leaders and CLIs rely on it. */
const OBSTACLE = /^(volume|bind mount) \S/;

/** Why the task cannot be scheduled, if its data is the cause. The message names the volume, the node and the fixes. */
export function volumeErrorOf({ desiredState, status }: NormalizedTask): string | undefined {
  const isUnplaced = wantsToRun(desiredState) && status.state < TaskState.ASSIGNED;
  return isUnplaced && OBSTACLE.test(status.error) ? status.error : undefined;
}

/** For an active task that runs without its data, says where the data is. */
export function volumeWarningOf({ desiredState, status, volumes }: NormalizedTask): string | undefined {
  return wantsToRun(desiredState) && !isTerminal(status.state) && volumes?.warning !== ""
    ? volumes?.warning
    : undefined;
}

/** A replacement task that waits until its predecessor has stopped writing. */
export function isStandby(task: NormalizedTask): boolean {
  const { desiredState, replaces, spec } = task;
  if (isPlaceholder(task)) return false;
  return replaces !== "" && desiredState === TaskState.READY && spec.container.mounts.length > 0;
}
