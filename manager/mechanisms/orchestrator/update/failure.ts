// Detects update failures: a task that the update created exited too soon or did not start in time. Failures are
// derived from those tasks alone, so later restarts by the restart policy count only while the update waits for
// them.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import { because } from "../../../../proto/base/reason.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { pendingCanary } from "../../../../proto/model/routes/canary.ts";
import { slotLabel, taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, taskStateName, wantsToRun } from "../../../../proto/model/task/state.ts";
import {
  isPullProgressing,
  isStoppedByNode,
  isContainerLost,
  errorOfTask,
} from "../../../../proto/model/task/status.ts";
import { UPDATE_CAUSE, type UpdatePlan, isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { type PortDeadline, WRONG_PORT_MS } from "../../../../proto/model/routes/port-deadline.ts";
import { type Note, compose, quoted, coded } from "../../../../proto/model/note.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { Slot } from "../slots.ts";
import { deadlineStart } from "./progress-deadline.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";

export interface Failure {
  readonly slot: Slot;
  readonly atMs: UnixMs;
  /** Appended to "update paused" or "update rolled back". */
  readonly reason: Note;
}

/** States of a task that exited on its own, rather than being stopped or lost with its node. */
const EXITED_STATES: readonly TaskState[] = [TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED];

/** Whether the update to the service's latest spec created the task. */
export function isCreatedByUpdate(task: NormalizedTask, service: NormalizedService): boolean {
  return task.cause === UPDATE_CAUSE && task.specVersion === service.specVersion;
}

/**
 * Whether the current update created the task and its node lost power or stopped it. Its replacement continues the
 * update.
 */
export function isInterrupted(task: NormalizedTask, service: NormalizedService): boolean {
  if (!isUpdateInProgress(service.updateStatus) || !isCreatedByUpdate(task, service)) return false;
  return isContainerLost(task.status) || isStoppedByNode(task.status);
}

/** Returns the slot's first failure in this update. */
export function failureOf(
  slot: Slot,
  info: { readonly service: NormalizedService; readonly plan: UpdatePlan; readonly stalls: Stalls },
): Failure | undefined {
  const { service, plan, stalls } = info;
  // A power failure is not the new version's fault. Only one loss is excused, because a version can crash its node.
  const lost = slot.tasks.find((task) => isInterrupted(task, service) && isContainerLost(task.status));
  const isReplaced = lost !== undefined && (wantsToRun(lost.desiredState) || lost !== slot.tasks.at(-1));
  for (const task of slot.tasks) {
    if (isCrashedCanary(task, service)) return { slot, atMs: task.endedAtMs, reason: endedReason(task) };
    if (!isCreatedByUpdate(task, service) || (task === lost && isReplaced)) continue;
    if (endedTooSoon(task, plan.monitorMs)) return { slot, atMs: task.endedAtMs, reason: endedReason(task) };
    const deadline = isStuck(task) ? waitingSince(task, service, stalls) + plan.progressDeadlineMs : Infinity;
    if (stalls.now >= deadline) return { slot, atMs: deadline, reason: stuckReason(task, plan.progressDeadlineMs) };
  }
  return undefined;
}

/** Returns an early exit of any task of the latest version, for a slot that the update is waiting for. */
export function earlyExitOf(slot: Slot, service: NormalizedService, { monitorMs }: UpdatePlan): Failure | undefined {
  const task = slot.tasks.find((each) => hasCrashed(each, service) && endedTooSoon(each, monitorMs));
  return task && { slot, atMs: task.endedAtMs, reason: endedReason(task) };
}

/** Returns the failure of a new task that listens on the wrong port. Its time may still be ahead. */
export function wrongPortOf(
  slot: Slot,
  service: NormalizedService,
  { ports, stalls }: { readonly ports: PortDeadline; readonly stalls: Stalls },
): Failure | undefined {
  const { current: task } = slot;
  const atMs = isCreatedByUpdate(task, service) ? wrongPortDeadline(task, ports, stalls) : Infinity;
  if (atMs === Infinity) return undefined;
  return { slot, atMs, reason: stuckReason(task, Math.round((atMs - task.meta.createdAtMs) / 1000) * 1000) };
}

/** Returns Infinity unless the task listens on the wrong port. */
export function wrongPortDeadline(task: NormalizedTask, ports: PortDeadline, stalls: Stalls): UnixMs {
  if (ports.wrongAt(task) === Infinity) return Infinity;
  return stalls.deadline({ fromMs: task.meta.updatedAtMs, limitMs: WRONG_PORT_MS });
}

/** A traffic canary is monitored until it is promoted, also after a move. */
function isCrashedCanary(task: NormalizedTask, service: NormalizedService): boolean {
  return pendingCanary(service.updateStatus) !== undefined && hasCrashed(task, service);
}

function hasCrashed({ specVersion, status }: NormalizedTask, service: NormalizedService): boolean {
  if (specVersion !== service.specVersion) return false;
  return EXITED_STATES.includes(status.state) && !isContainerLost(status) && !isStoppedByNode(status);
}

function endedTooSoon(task: NormalizedTask, monitorMs: number): boolean {
  if (!EXITED_STATES.includes(task.status.state)) return false;
  return task.runningAtMs === 0 || task.endedAtMs - task.runningAtMs <= monitorMs;
}

/** Docker's message, followed by the task's error. */
function endedReason({ id, status }: NormalizedTask): Note {
  const cause = status.error === "" ? "" : compose(": ", errorOfTask(status));
  return coded(because("task-failed", { taskId: id }), `due to failure or early termination of task ${id}`, cause);
}

function isStuck(task: NormalizedTask): boolean {
  return wantsToRun(task.desiredState) && task.status.state < TaskState.RUNNING && !mayBeMigrating(task);
}

/** Returns when the task was created or, during a pull, when it last made progress. */
export function progressAt({ meta, status }: NormalizedTask): UnixMs {
  return isPullProgressing(status) ? meta.updatedAtMs : meta.createdAtMs;
}

/**
 * Returns from when the task's progress deadline counts. An outage postpones it only while the task can still fail the
 * update, so that a restarted manager does not wait again for a slot that has already failed.
 */
export function waitingSince(task: NormalizedTask, service: NormalizedService, stalls: Stalls): UnixMs {
  const { failedSlots = [], forgivenSlots = [] } = service.updateStatus ?? {};
  const isGivenUp = failedSlots.includes(slotLabel(task)) || forgivenSlots.includes(slotLabel(task));
  const mayFail = isCreatedByUpdate(task, service) && !isGivenUp;
  return mayFail ? deadlineStart(service, progressAt(task), stalls) : progressAt(task);
}

function stuckReason(task: NormalizedTask, waitedMs: number): Note {
  const { error, message, state } = task.status;
  const time = printDuration(waitedMs);
  const title = `because task ${taskName(task)} (${task.id}) is not running`;
  if (isPullProgressing(task.status))
    return compose(`${title} and has made no progress for ${time}: `, quoted(`it is ${message}`));
  const cause = error === "" ? `it is still ${taskStateName(state)}` : errorOfTask(task.status);
  return compose(`${title} ${time} after it was created: `, cause);
}
