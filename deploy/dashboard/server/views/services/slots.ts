// Groups a service's tasks by slot, and finds the slots whose task waits or is outdated.

import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { isJob } from "../../../../../proto/model/service/mode.ts";
import { isPaused, isUpdateInProgress } from "../../../../../proto/model/service/update-plan.ts";
import { isOutdated } from "../../../../../proto/model/task/outdated.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { HIDDEN } from "../../../../../proto/model/users/hidden.ts";
import { groupBySlot } from "../../../../../proto/model/task/slots.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";

export interface Slot {
  readonly key: string;
  /** The newest task that should run, or else the newest. */
  readonly current: NormalizedTask;
  /** Newest first. */
  readonly others: readonly NormalizedTask[];
}

/** In the order of their numbers or nodes. */
export function slotsOf(tasks: readonly NormalizedTask[]): readonly Slot[] {
  return [...groupBySlot(tasks)].flatMap(([key, inSlot]) => {
    const sorted = inSlot.toSorted((a, b) => b.generation - a.generation);
    const current = sorted.find((task) => wantsToRun(task.desiredState)) ?? sorted[0];
    return current === undefined ? [] : { key, current, others: sorted.filter((task) => task !== current) };
  });
}

/** The task should run, and has not started or is on a node that does not report. */
export function isWaiting({ nodes }: Snapshot, { desiredState, nodeId, status }: NormalizedTask): boolean {
  if (!wantsToRun(desiredState) || isTerminal(status.state)) return false;
  return status.state < TaskState.RUNNING || nodes.get(nodeId)?.status.state !== NodeStatus_State.READY;
}

/**
 * Returns the managers' test for outdated tasks. A viewer's specs can differ in hidden values alone, so while such a
 * service is updated, a task of an earlier spec version counts as outdated, as it does in the CLI's progress.
 */
export function outdatedTest(snapshot: Snapshot, service: NormalizedService): (task: NormalizedTask) => boolean {
  const { spec, specVersion, updateStatus } = service;
  if (isJob(spec)) return () => false;
  const isUnfinished = isUpdateInProgress(updateStatus) || isPaused(updateStatus);
  const isUnknown = isUnfinished && JSON.stringify(spec.task.container).includes(HIDDEN);
  return (task) => (isUnknown && task.specVersion !== specVersion) || isOutdated(snapshot, task, service);
}

/** Keeps the order of a list that fits. Of a longer one, returns the items of the lowest rank. */
export function firstByRank<T>(items: readonly T[], max: number, rank: (item: T) => number): readonly T[] {
  if (items.length <= max) return items;
  return [...Map.groupBy(items, rank)]
    .sort(([a], [b]) => a - b)
    .flatMap(([, group]) => group.slice(0, max))
    .slice(0, max);
}
