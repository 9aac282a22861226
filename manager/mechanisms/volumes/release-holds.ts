// Keeps a stack's tasks from starting while a release takes its snapshots.

import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isFinished } from "./jobs.ts";

export const SNAPSHOTS_OWNER_PREFIX = "snapshots ";

export function isTakingSnapshots(tx: ReadTx, stack: string): boolean {
  return !tx.volumeJobs.byOwner(SNAPSHOTS_OWNER_PREFIX + stack).every(isFinished);
}

/** Explains why the task may not start yet. Returns undefined if it may. */
export function whyAwaitsRelease(tx: ReadTx, task: NormalizedTask): string | undefined {
  const stack = task.serviceLabels[STACK_LABEL];
  if (stack === undefined) return undefined;
  return isTakingSnapshots(tx, stack) ? `it is waiting for the snapshots of stack ${stack}` : undefined;
}
