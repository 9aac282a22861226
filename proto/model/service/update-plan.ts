// A service update's state and its effective settings with defaults applied. The orchestrator follows them and the CLI
// displays them. Pure.

import { type UpdateStatus, UpdateStatus_State } from "../../gen/objects.ts";
import { type UpdateConfig, UpdateConfig_FailureAction, UpdateConfig_Order } from "../../gen/specs.ts";
import { DEFAULTS } from "../defaults.ts";
import type { NormalizedService } from "../objects.ts";
import { routedDrainMs } from "../routes/drain.ts";
import { isReason } from "../../base/reason.ts";
import { type Note, noteOf } from "../note.ts";
import { singleWriterMounts } from "../volume/sharing.ts";

/** Docker's names. */
const STATES: Readonly<Record<UpdateStatus_State, string>> = {
  [UpdateStatus_State.UNKNOWN]: "",
  [UpdateStatus_State.UPDATING]: "updating",
  [UpdateStatus_State.PAUSED]: "paused",
  [UpdateStatus_State.COMPLETED]: "completed",
  [UpdateStatus_State.ROLLBACK_STARTED]: "rollback_started",
  [UpdateStatus_State.ROLLBACK_PAUSED]: "rollback_paused",
  [UpdateStatus_State.ROLLBACK_COMPLETED]: "rollback_completed",
};

/** Task.cause of tasks created by an update. */
export const UPDATE_CAUSE = "update";

type Status = UpdateStatus | undefined;
type In<State extends UpdateStatus_State> = UpdateStatus & { readonly state: State };

export function updateStateName(state: UpdateStatus_State): string {
  return STATES[state];
}

/** Whether an update or rollback is in progress. */
export function isUpdateInProgress(
  status: Status,
): status is In<UpdateStatus_State.UPDATING | UpdateStatus_State.ROLLBACK_STARTED> {
  return status?.state === UpdateStatus_State.UPDATING || status?.state === UpdateStatus_State.ROLLBACK_STARTED;
}

/** Whether the update is waiting for the user. */
export function isPaused(status: Status): status is In<UpdateStatus_State.PAUSED | UpdateStatus_State.ROLLBACK_PAUSED> {
  return status?.state === UpdateStatus_State.PAUSED || status?.state === UpdateStatus_State.ROLLBACK_PAUSED;
}

/** Whether slots stay on an earlier version because the update is paused or its canary is not promoted. */
export function isUpdateHeld(status: Status): boolean {
  return (status?.canary ?? 0) > 0 || isPaused(status);
}

export function isCompleted(status: Status): boolean {
  return status?.state === UpdateStatus_State.COMPLETED || status?.state === UpdateStatus_State.ROLLBACK_COMPLETED;
}

/** The message of an update that is waiting for its first task to pass the monitoring period, or else empty. */
export function probationSummary(status: Status): string {
  return isUpdateInProgress(status) && isReason(status.why, "probation") ? status.message : "";
}

/** Why the update was paused or rolled back, or else its message. */
export function stopNote({ message, reason, why, whyStopped }: UpdateStatus): Note {
  return reason === "" ? noteOf(message, why) : noteOf(reason, whyStopped);
}

/** Whether failures caused the pause or rollback. User actions set no reason. */
export function stoppedByFailures({ reason, whyStopped }: UpdateStatus): boolean {
  return reason !== "" && !isReason(whyStopped, "canary-held");
}

/** Whether the update completed but skipped some slots, which its message names. */
export function skippedSlots({ completedAtMs, why }: UpdateStatus): boolean {
  return completedAtMs > 0 && isReason(why, "slots-skipped");
}

export function isRollback(status: Status): boolean {
  return (
    status?.state === UpdateStatus_State.ROLLBACK_STARTED ||
    status?.state === UpdateStatus_State.ROLLBACK_PAUSED ||
    status?.state === UpdateStatus_State.ROLLBACK_COMPLETED
  );
}

const ACTIONS: Readonly<Record<UpdateConfig_FailureAction, string>> = {
  [UpdateConfig_FailureAction.PAUSE]: "pause",
  [UpdateConfig_FailureAction.CONTINUE]: "continue",
  [UpdateConfig_FailureAction.ROLLBACK]: "rollback",
};

export function failureActionName(action: UpdateConfig_FailureAction): string {
  return ACTIONS[action];
}

/** Start-first is a request for less downtime, not for two writers, so it needs multi-writer on all exclusive data. */
export function startsFirst(spec: NormalizedService["spec"], config: UpdateConfig): boolean {
  return updatePlanOf(config).startFirst && singleWriterMounts(spec).length === 0;
}

/** "start-first" or "stop-first". */
export function orderWord({ startFirst }: Pick<UpdatePlan, "startFirst">): string {
  return startFirst ? "start-first" : "stop-first";
}

/** An UpdateConfig with defaults applied. */
export interface UpdatePlan {
  /** Slots updated at once. Infinity means all. */
  readonly parallelism: number;
  readonly delayMs: number;
  readonly monitorMs: number;
  readonly failureAction: UpdateConfig_FailureAction;
  readonly maxFailureRatio: number;
  readonly startFirst: boolean;
  /** Infinity means no deadline. */
  readonly progressDeadlineMs: number;
}

export function updatePlanOf(config: UpdateConfig): UpdatePlan {
  const parallelism = config.parallelism ?? DEFAULTS.updateParallelism;
  const deadlineMs = config.progressDeadlineMs ?? DEFAULTS.progressDeadlineMs;
  return {
    parallelism: parallelism === 0 ? Infinity : parallelism,
    delayMs: config.delayMs,
    monitorMs: config.monitorMs ?? DEFAULTS.updateMonitorMs,
    failureAction: config.failureAction,
    maxFailureRatio: config.maxFailureRatio,
    startFirst: config.order === UpdateConfig_Order.START_FIRST,
    progressDeadlineMs: deadlineMs === 0 ? Infinity : deadlineMs,
  };
}

/**
 * The rollback settings during a rollback, otherwise the update settings. The default progress deadline excludes the time
 * for which a new task may wait for the old one's requests.
 */
export function currentPlan(service: NormalizedService): UpdatePlan {
  const { spec, updateStatus } = service;
  const config = isRollback(updateStatus) ? spec.rollback : spec.update;
  const plan = { ...updatePlanOf(config), startFirst: startsFirst(spec, config) };
  if (config.progressDeadlineMs !== undefined) return plan;
  return { ...plan, progressDeadlineMs: plan.progressDeadlineMs + routedDrainMs(service) };
}
