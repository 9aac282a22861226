// The last check of a deployment: its unchanged services must run too.

import type { UnixMs } from "../../proto/base/clock.ts";
import { compose } from "../../proto/model/note.ts";
import type { NormalizedService } from "../../proto/model/objects.ts";
import { isJob } from "../../proto/model/service/mode.ts";
import { Action, type NormalizedStep, StepState, stepTitle } from "../../proto/model/service/stack.ts";
import { slotLabel } from "../../proto/model/task/name.ts";
import { wantsToRun } from "../../proto/model/task/state.ts";
import { withFailure } from "../control/stack/deployments.ts";
import { isTerminatedOrLost } from "../orchestrator/slots.ts";
import { liveService, liveServiceNamed } from "../store/lookups.ts";
import { type Failure, countText, serviceProgressOf } from "./service-progress.ts";
import { type Turn, updateDeployment, updateStep } from "./turn.ts";

/** Returns whether the step is fine. A failure rolls nothing back, so that one lost node does not block all changes. */
export function checkUnchanged(turn: Turn, step: NormalizedStep): boolean {
  const service = step.action === Action.KEEP ? liveService(turn.tx, step.objectId) : undefined;
  if (service === undefined) return true;
  const progress = serviceProgressOf(turn.tx, service);
  // A job may run for days, and one that was rolled back does not run at all.
  if (isJob(service.spec) && progress.failure === undefined) return true;
  const count = countText(progress, service);
  if (progress.ready >= progress.wanted) {
    if (step.state === StepState.STARTED) updateStep(turn, step, { state: StepState.DONE, message: compose(count) });
    return turn.isOverdue || (progress.steadyAtMs <= turn.now && !isTargetStopping(turn, service));
  }
  const trouble = progress.failure ?? progress.trouble;
  const message = trouble === undefined ? compose(count) : compose(`${count}; `, trouble.reason);
  updateStep(turn, step, { state: StepState.STARTED, message });
  if (turn.isOverdue || (progress.failure !== undefined && !awaitsRetry(turn, progress.failure))) {
    const rerun = isJob(service.spec) ? `; "tsswarm service update --force ${service.spec.name}" runs it again` : "";
    const reason = compose(`${stepTitle(step)} is unchanged, and has `, message, rerun);
    updateDeployment(turn, { ...withFailure(turn.deployment, reason), failedTaskId: trouble?.taskId ?? "" });
  }
  return false;
}

/** The deploy may have removed the cause of an earlier failure, for example with new credentials or a fixed database. */
function awaitsRetry(turn: Turn, { taskId = "" }: Failure): boolean {
  const { tx } = turn;
  const failed = tx.tasks.get(taskId);
  if (failed === undefined || failed.endedAtMs > changesUpAtMs(turn)) return false;
  return tx.tasks
    .byService(failed.serviceId)
    .some((task) => task.id !== failed.id && slotLabel(task) === slotLabel(failed) && wantsToRun(task.desiredState));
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
