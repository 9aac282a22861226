// Describes a service's latest update or rollback, slot by slot.

import { type UpdateStatus, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { pendingCanary } from "../../../../../proto/model/routes/canary.ts";
import { isJob } from "../../../../../proto/model/service/mode.ts";
import {
  isPaused,
  isRollback,
  isUpdateInProgress,
  skippedSlots,
  stoppedByFailures,
} from "../../../../../proto/model/service/update-plan.ts";
import { TaskState, isServing, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import type { Status } from "../../../api/common.ts";
import type { ServiceUpdate } from "../../../api/services.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import { taskRow } from "../task-row.ts";
import { type Slot, firstByRank, outdatedTest, slotsOf } from "./slots.ts";

export const STEPS_MAX = 50;

/** If there are too many slots to list, those in earlier stages of this table are preferred. */
const STAGES = {
  failed: { tone: "error", label: "Failed" },
  replacing: { tone: "busy", label: "Replacing" },
  waiting: { tone: "neutral", label: "Waiting" },
  done: { tone: "ok", label: "Up to date" },
} as const;
const ORDER: readonly Status[] = Object.values(STAGES);

interface Step {
  readonly slot: Slot;
  readonly status: Status;
  readonly before: NormalizedTask | undefined;
  readonly after: NormalizedTask | undefined;
}

/** Whether the update has a canary that can be promoted, and none of its tasks has failed. */
function isCanary(update: UpdateStatus): boolean {
  if (pendingCanary(update) !== undefined) return update.failedSlots.length === 0;
  return update.canary > 0 && isPaused(update) && !stoppedByFailures(update);
}

export function updateStatusOf(update: UpdateStatus): Status {
  const isBack = isRollback(update);
  if (isCanary(update)) return { tone: isPaused(update) ? "warning" : "busy", label: "Canary" };
  const tone = stoppedByFailures(update) ? "error" : "warning";
  const isSkipping = skippedSlots(update);
  if (isPaused(update)) return { tone, label: isBack ? "Rollback paused" : "Update paused" };
  if (isUpdateInProgress(update)) return { tone: "busy", label: isBack ? "Rolling back" : "Updating" };
  if (isBack) return { tone: tone === "error" || isSkipping ? "warning" : "ok", label: "Rolled back" };
  return isSkipping ? { tone: "warning", label: "Partly updated" } : { tone: "ok", label: "Completed" };
}

export function serviceUpdate(snapshot: Snapshot, service: NormalizedService): ServiceUpdate | null {
  const { updateStatus: update } = service;
  if (update === undefined || update.state === UpdateStatus_State.UNKNOWN || isJob(service.spec)) return null;
  const { completedAtMs, message, reason, startedAtMs } = update;
  const isOutdated = outdatedTest(snapshot, service);
  const failed = new Set(update.failedSlots);
  const steps = slotsOf(snapshot.tasksOf(service.id))
    // The others were scaled away, or their node no longer needs a task.
    .filter(
      ({ current, key }) =>
        wantsToRun(current.desiredState) || (current.desiredState < TaskState.REMOVE && failed.has(key)),
    )
    .map((slot) => stepOf(slot, { isOutdated, hasFailed: failed.has(slot.key) }));
  return {
    isRollback: isRollback(update),
    status: updateStatusOf(update),
    message,
    reason: stoppedByFailures(update) && !message.includes(reason) ? reason : "",
    isCanary: isCanary(update),
    startedAtMs,
    completedAtMs,
    updated: steps.filter(({ status }) => status === STAGES.done).length,
    total: steps.length,
    steps: firstByRank(steps, STEPS_MAX, ({ status }) => ORDER.indexOf(status)).map(
      ({ after, before, slot, status }) => ({
        key: slot.key,
        name: taskRow(snapshot, slot.current).name,
        status,
        before: before && taskRow(snapshot, before),
        after: after && taskRow(snapshot, after),
      }),
    ),
  };
}

function stepOf(
  slot: Slot,
  { hasFailed, isOutdated }: { readonly isOutdated: (task: NormalizedTask) => boolean; readonly hasFailed: boolean },
): Step {
  const { current, others } = slot;
  if (isOutdated(current)) {
    // A slot whose new task failed can return to the old version while the update is paused.
    const after = hasFailed ? others.find((task) => !isOutdated(task)) : undefined;
    return { slot, status: hasFailed ? STAGES.failed : STAGES.waiting, before: current, after };
  }
  const before = others.find(isOutdated);
  const isReplaced = isServing(current) && (before === undefined || isTerminal(before.status.state));
  return {
    slot,
    status: hasFailed ? STAGES.failed : isReplaced ? STAGES.done : STAGES.replacing,
    before,
    after: current,
  };
}
