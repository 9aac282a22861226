// Decides when a step stops waiting for a service that has started but is not ready, because that service's health
// check or routed port may need the step's own service.

import { type NormalizedStep, StepState } from "../../../../proto/model/service/stack.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { isSlowToStart } from "../../../../proto/model/task/status.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { serviceProgressOf } from "./service-progress.ts";
import type { Turn } from "./turn.ts";

/** Whether each step that this one waits for has passed, or has begun and need not be ready. */
export function mayBegin(
  turn: Turn,
  step: NormalizedStep,
  passed: ReadonlySet<number>,
  hasBegun: (other: NormalizedStep, turn: Turn) => boolean,
): boolean {
  const { tx } = turn;
  const service = liveService(tx, step.objectId);
  const target = ((step.service ?? service?.spec)?.task?.networkOf ?? step.specBefore?.task?.networkOf)?.service;
  return step.after.every((position) => {
    if (passed.has(position)) return true;
    const needsOnlyStart = step.afterStart.includes(position);
    const other = needsOnlyStart || target !== undefined ? turn.steps()[position] : undefined;
    if (other === undefined || !hasBegun(other, turn)) return false;
    if (other.name === target) return true;
    if (!needsOnlyStart) return false;
    // A working service is not replaced for an update that may yet fail, unless the other is stuck without it.
    if (service === undefined || serviceProgressOf(tx, service).ready === 0) return true;
    return tx.tasks.byService(other.objectId).some(({ status }) => isSlowToStart(status));
  });
}

/**
 * Whether a task of the step's service has started. Only the latest version counts, or else a sidecar would join the
 * network of a task that is about to be replaced.
 */
export function hasStarted(step: NormalizedStep, { tx }: Turn): boolean {
  const service = liveService(tx, step.objectId);
  const isStarted = (state: TaskState): boolean => state === TaskState.STARTING || state === TaskState.RUNNING;
  if (service === undefined || step.state === StepState.WAITING) return false;
  return tx.tasks.byService(service.id).some((task) => isStarted(task.status.state) && !isOutdated(tx, task, service));
}
