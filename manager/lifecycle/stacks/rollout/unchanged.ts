// The last check of a deployment: its unchanged services must run too.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type Note, compose } from "../../../../proto/model/note.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { IGNORE_UNAVAILABLE } from "../../../../proto/model/service/cluster-losses.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import {
  Action,
  type NormalizedDeployment,
  type NormalizedStep,
  StepState,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";
import { slotLabel } from "../../../../proto/model/task/name.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { hasNewImageOnData } from "../../services/new-image.ts";
import { failedDeployment, withFailure } from "../deployments.ts";
import { runsOnce } from "../order.ts";
import { isTerminatedOrLost } from "../../../mechanisms/orchestrator/slots.ts";
import { liveService, liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { failRollout } from "./port-holders.ts";
import { type Failure, type ServiceProgress, countText, serviceProgressOf } from "./service-progress.ts";
import { type Turn, updateStep } from "./turn.ts";

/** Returns whether the step is fine. */
export function checkUnchanged(turn: Turn, step: NormalizedStep): boolean {
  const isChecked = step.action === Action.KEEP && step.state !== StepState.SKIPPED;
  const service = isChecked ? liveService(turn.tx, step.objectId) : undefined;
  if (service === undefined) return true;
  const progress = serviceProgressOf(turn.tx, service);
  // A job may run for days, and one that was rolled back does not run at all.
  if (isJob(service.spec) && progress.failure === undefined) return true;
  const count = countText(progress, service);
  if (progress.ready >= progress.wanted) {
    if (step.state === StepState.STARTED) updateStep(turn, step, { state: StepState.DONE, message: compose(count) });
    return turn.isOverdue || (progress.steadyAtMs <= turn.now && !isTargetStopping(turn, service));
  }
  updateStep(turn, step, { state: StepState.STARTED, message: standingNote(service, progress) });
  if (turn.isOverdue || (progress.failure !== undefined && !awaitsRetry(turn, progress.failure))) {
    const failedTaskId = (progress.failure ?? progress.trouble)?.taskId ?? "";
    const reason = shortfallNote(step, service, progress);
    const failed =
      step.runningBefore === undefined
        ? failedDeployment(turn.deployment, reason, turn.now)
        : failedForEarlierTrouble(turn, reason);
    failRollout(turn, { ...failed, failedTaskId });
  }
  return false;
}

export function shortfallNote(step: NormalizedStep, service: NormalizedService, progress: ServiceProgress): Note {
  const rerun = isJob(service.spec) ? `; "tsswarm service update --force ${service.spec.name}" runs it again` : "";
  return compose(`${stepTitle(step)} is unchanged, and has `, standingNote(service, progress), rerun);
}

function standingNote(service: NormalizedService, progress: ServiceProgress): Note {
  const count = countText(progress, service);
  const trouble = progress.failure ?? progress.trouble;
  return trouble === undefined ? compose(count) : compose(`${count}; `, trouble.reason);
}

/**
 * Fails a deployment because of a service that was unavailable before it. If a job has run or a new image has started
 * on its data, the data may be converted, and the old versions may not read it. The earlier trouble does not justify
 * that risk, so there is no rollback then.
 */
export function failedForEarlierTrouble(turn: Turn, reason: Note): NormalizedDeployment {
  const { deployment, now } = turn;
  const advice = `\nIt was unavailable before this deploy. To deploy anyway, add --ignore ${IGNORE_UNAVAILABLE}.`;
  const [kept] = turn.steps().flatMap((step) => whyIrreversible(turn.tx, step) ?? []);
  if (kept === undefined) return failedDeployment(deployment, compose(reason, advice), now);
  const outcome = `\nAll changes except removals stay in effect, because ${kept}.`;
  return withFailure(deployment, compose(reason, outcome, advice));
}

function whyIrreversible(tx: ReadTx, step: NormalizedStep): string | undefined {
  const isWritten = step.action === Action.CREATE || step.action === Action.UPDATE;
  const service = isWritten ? liveService(tx, step.objectId) : undefined;
  if (service === undefined) return undefined;
  if (runsOnce(service.spec)) return `job ${step.name} has run`;
  const isConverted = step.specBefore && hasNewImageOnData(tx, service, normalizeServiceSpec(step.specBefore));
  return isConverted === true ? `the new image of ${step.name} has started on its data` : undefined;
}

/**
 * Whether the failure is from before the deploy's changes came up, and the task gets another attempt. That attempt is
 * awaited, because the deploy may have removed the cause, for example with new credentials or a fixed database.
 */
function awaitsRetry(turn: Turn, failure: Failure): boolean {
  const endedAtMs = turn.tx.tasks.get(failure.taskId ?? "")?.endedAtMs ?? Infinity;
  return endedAtMs <= changesUpAtMs(turn) && isRetried(turn.tx, failure);
}

/**
 * Whether the failed task's slot gets another attempt. Without a task, only its successor can have told of the failure.
 */
export function isRetried(tx: ReadTx, { taskId = "" }: Failure): boolean {
  const ended = tx.tasks.get(taskId);
  if (ended === undefined) return true;
  return tx.tasks
    .byService(ended.serviceId)
    .some((task) => task.id !== ended.id && slotLabel(task) === slotLabel(ended) && wantsToRun(task.desiredState));
}

/** When the last task of a changed service came up, or else when the deployment began. */
function changesUpAtMs(turn: Turn): UnixMs {
  return turn
    .steps()
    .flatMap(({ action, objectId }) => (action === Action.KEEP ? [] : turn.tx.tasks.byService(objectId)))
    .reduce((last, { runningAtMs }) => Math.max(last, runningAtMs), turn.deployment.meta.createdAtMs);
}

/** A sidecar may still be in the network of its target's previous task. */
function isTargetStopping({ tx }: Turn, { spec }: NormalizedService): boolean {
  const target = spec.task.networkOf && liveServiceNamed(tx, spec.task.networkOf.service);
  if (target === undefined) return false;
  return tx.tasks.byService(target.id).some((task) => !wantsToRun(task.desiredState) && !isTerminatedOrLost(tx, task));
}
