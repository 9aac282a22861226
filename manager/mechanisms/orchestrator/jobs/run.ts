// Derives the progress of a job's latest run from its tasks. A slot is settled when its task has succeeded, or has
// failed and may not be retried. Exited tasks remain as the record of completed work. Read-only.

import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { completionsOf } from "../../../../proto/model/service/mode.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isFinished, isTerminatedOrLost } from "../slots.ts";

export interface JobRun {
  /** Slots with nothing left to do. */
  readonly settled: ReadonlySet<number>;
  /** The desired task of each slot in progress. */
  readonly active: readonly NormalizedTask[];
  /** Tasks of earlier runs that should run or are still running. */
  readonly older: readonly NormalizedTask[];
  /** Whether any work is pending or running. */
  readonly isBusy: boolean;
}

export function runOf(tx: ReadTx, service: NormalizedService): JobRun {
  const iteration = service.jobStatus?.iteration ?? 0;
  const settled = new Set<number>();
  const active: NormalizedTask[] = [];
  const older: NormalizedTask[] = [];
  let isStopping = false;
  for (const task of tx.tasks.byService(service.id)) {
    if (task.jobIteration !== iteration) {
      if (wantsToRun(task.desiredState) || !isTerminatedOrLost(tx, task)) older.push(task);
    } else if (task.desiredState < TaskState.REMOVE && isFinished(task, service)) settled.add(task.slot);
    else if (wantsToRun(task.desiredState)) active.push(task);
    else isStopping ||= !isTerminatedOrLost(tx, task);
  }
  // A restart policy that became stricter does not settle a slot that already has a new task.
  for (const { slot } of active) settled.delete(slot);
  active.sort((a, b) => a.slot - b.slot);
  const isOpen = iteration > 0 && service.jobStatus?.halted !== true;
  const isUnfinished = isOpen && settled.size + active.length < (completionsOf(service.spec) ?? 0);
  const isBusy = isUnfinished || isStopping || active.length > 0 || older.length > 0;
  return { settled, active, older, isBusy };
}
