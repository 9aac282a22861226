// Reads volume problems from a task object, for commands that list tasks or wait for them.

import { type WarningText, asWarning } from "../../base/warning.ts";
import type { NormalizedTask } from "../objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../task/state.ts";
import { hasTaskReason } from "../task/status.ts";
import { isPlaceholder } from "./move.ts";

/** Why a task's data keeps it from a node. */
export interface Obstacle {
  readonly reason: string;
  /** It fails the commands that wait for the task. */
  readonly isLasting?: boolean;
}

/** Why the task cannot be scheduled, if its data is the cause. The message names the volume, the node and the fixes. */
export function volumeErrorOf({ desiredState, status }: NormalizedTask): WarningText | undefined {
  const isUnplaced = wantsToRun(desiredState) && status.state < TaskState.ASSIGNED;
  return isUnplaced && hasTaskReason(status, "volume-obstacle") ? asWarning("tasks-wait", status.error) : undefined;
}

/** For an active task that runs without its data, says where the data is. */
export function volumeWarningOf({ desiredState, status, volumes }: NormalizedTask): WarningText | undefined {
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
