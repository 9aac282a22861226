// Keeps a deployment from stopping a task that may be migrating its data (proto/model/task/slow-start.ts). Its time limit
// is postponed and its rollback waits, until the task is ready or exits, or a user cancels the deployment.

import { isReason } from "../../../../proto/base/reason.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import {
  Action,
  DeploymentState,
  type NormalizedDeployment,
  type NormalizedStep,
  StepState,
} from "../../../../proto/model/service/stack.ts";
import { isRollback } from "../../../../proto/model/service/update-plan.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { DEPLOY_TIMEOUT_MS, stepsOf } from "../deployments.ts";
import { type Turn, updateDeployment } from "./turn.ts";

export interface SlowStart {
  readonly step: NormalizedStep;
  readonly task: NormalizedTask;
}

/** The steps that cannot be undone now without stopping such a task. */
export function slowStartsOf(view: ReadTx, { id, state, why }: NormalizedDeployment): readonly SlowStart[] {
  const isUndoable = state === DeploymentState.DEPLOYING || state === DeploymentState.ROLLING_BACK;
  if (!isUndoable || isReason(why, "cancelled")) return [];
  return stepsOf(view, id).flatMap((step) => {
    const isWritten = step.state === StepState.STARTED || step.state === StepState.DONE;
    const service = isWritten && step.action !== Action.KEEP ? liveService(view, step.objectId) : undefined;
    if (service === undefined) return [];
    // A service that has rolled back by itself is already starting the tasks that the deployment would restore.
    const isRestored = ({ specVersion }: NormalizedTask): boolean =>
      isRollback(service.updateStatus) && specVersion === service.specVersion;
    const task = view.tasks.byService(service.id).find((each) => mayBeMigrating(each) && !isRestored(each));
    return task === undefined ? [] : [{ step, task }];
  });
}

/** What the deployment is waiting for. Viewers see it. The command comes first, because a table cuts the text short. */
export function slowStartText({ task }: SlowStart, { stack }: NormalizedDeployment): string {
  const cause = `task ${taskName(task)} is still starting, and may be migrating its data`;
  return `a slow start or "tsswarm stack cancel ${stack}": ${cause}; keep waiting with "tsswarm stack wait ${stack}"`;
}

/** The positions of the slow steps, and of the steps that they depend on, because a migration may be using those. */
export function heldPositions(steps: readonly NormalizedStep[], slow: readonly SlowStart[]): ReadonlySet<number> {
  const held = new Set(slow.map(({ step }) => step.position));
  for (const position of held) for (const earlier of steps[position]?.after ?? []) held.add(earlier);
  return held;
}

/**
 * Returns whether it has postponed the deadline, which leaves time for the remaining steps once the task is ready. A
 * user's timeout that has passed becomes the default one, which tells their command to stop waiting.
 */
export function postponeDeadline(turn: Turn): boolean {
  const { deployment, now, tx } = turn;
  const { deadlineAtMs, hasDefaultTimeout = false, meta, state } = deployment;
  const isUsers = state === DeploymentState.DEPLOYING && !hasDefaultTimeout;
  const isTimedOut = isUsers ? turn.isOverdue : !hasDefaultTimeout && now >= meta.createdAtMs + deployment.timeoutMs;
  const isNear = !isUsers && deadlineAtMs !== 0 && deadlineAtMs - now < DEPLOY_TIMEOUT_MS / 2;
  if (!(isTimedOut || isNear) || slowStartsOf(tx, deployment).length === 0) return false;
  const timeoutMs = isTimedOut ? Math.max(deployment.timeoutMs, DEPLOY_TIMEOUT_MS) : deployment.timeoutMs;
  const timeout = isTimedOut ? { timeoutMs, hasDefaultTimeout: true } : {};
  updateDeployment(turn, { ...deployment, ...timeout, deadlineAtMs: now + DEPLOY_TIMEOUT_MS });
  return true;
}
