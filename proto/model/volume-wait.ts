// What a task's own record says about its data, for commands that wait for it or list it.

import type { WholeTask } from "./objects.ts";
import { TaskState, isEnded, wantsToRun } from "./task-state.ts";

/** How the sentences of manager/volumes begin when an operator has to act. */
const OBSTACLE = /^(volume|bind mount) \S/;

/** Why the task cannot be placed, if its data is the cause. The sentence names the volume, the node and the remedies. */
export function volumeObstacleOf({ desiredState, status }: WholeTask): string | undefined {
  const isUnplaced = wantsToRun(desiredState) && status.state < TaskState.ASSIGNED;
  return isUnplaced && OBSTACLE.test(status.error) ? status.error : undefined;
}

/** Where the data stayed, for a current task that does not have it. */
export function volumeWarningOf({ desiredState, status, volumes }: WholeTask): string | undefined {
  return wantsToRun(desiredState) && !isEnded(status.state) && volumes?.warning !== "" ? volumes?.warning : undefined;
}

/** A successor that waits until the task that it replaces has stopped writing. */
export function isStandby({ desiredState, replaces, spec }: WholeTask): boolean {
  return replaces !== "" && desiredState === TaskState.READY && spec.container.mounts.length > 0;
}
