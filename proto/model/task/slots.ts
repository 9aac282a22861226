// Groups a service's tasks by slot, and decides whether a slot has failed or cannot be scheduled. Pure.

import type { NormalizedTask } from "../objects.ts";
import { slotLabel, taskName } from "./name.ts";
import { TaskState, wantsToRun } from "./state.ts";

/** Tasks grouped by slot, or by node for a global service, newest first. */
export type TasksBySlot = ReadonlyMap<string, readonly NormalizedTask[]>;

/** A slot that is still being restarted counts as failed after this many of its tasks have failed. */
const FAILURES_MAX = 3;

export function groupBySlot(tasks: readonly NormalizedTask[]): TasksBySlot {
  const sorted = [...tasks].sort((a, b) => a.slot - b.slot || (a.nodeId < b.nodeId ? -1 : 1));
  const slots = Map.groupBy(sorted, slotLabel);
  for (const inSlot of slots.values()) inSlot.sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs);
  return slots;
}

/** Returns the error if a slot has failed too often, or will not be restarted, since `sinceMs`. */
export function slotFailure(
  slots: TasksBySlot,
  sinceMs: number,
  failuresMax: number = FAILURES_MAX,
): string | undefined {
  for (const tasks of slots.values()) {
    const failed = tasks.filter((task) => task.status.state >= TaskState.FAILED && task.status.atMs >= sinceMs);
    const [last] = failed;
    const givenUp = !tasks.some((task) => wantsToRun(task.desiredState) || task.status.state === TaskState.COMPLETE);
    if (last !== undefined && (givenUp || failed.length >= failuresMax))
      return `task ${taskName(last)}: ${last.status.error}`;
  }
  return undefined;
}

/** The leader has tried to allocate or schedule the task, and its status has the reason why that failed. */
export function isUnschedulable({ desiredState, status }: NormalizedTask): boolean {
  return wantsToRun(desiredState) && status.state < TaskState.ASSIGNED && status.error !== "";
}
