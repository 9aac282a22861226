// Keeps a deployment from stopping a task that may be migrating its data (proto/model/task/slow-start.ts). Its time limit
// is postponed and its rollback waits, until the task is ready or exits, or a user cancels the deployment. A
// task whose dependency keeps failing is not protected, because it is probably waiting for that dependency.

import { because, isReason } from "../../../../proto/base/reason.ts";
import { type Note, coded, compose } from "../../../../proto/model/note.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import {
  Action,
  DeploymentState,
  type NormalizedDeployment,
  type NormalizedStep,
  StepKind,
  StepState,
} from "../../../../proto/model/service/stack.ts";
import { isRollback } from "../../../../proto/model/service/update-plan.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { DEPLOY_TIMEOUT_MS, stepsOf } from "../deployments.ts";
import { serviceProgressOf } from "./service-progress.ts";
import { type Turn, updateDeployment } from "./turn.ts";

/** How long a rollback waits before the deploy's command gives up on it. Most tasks start sooner. */
const HELD_ROLLBACK_MS = 60_000;

export interface SlowStart {
  readonly step: NormalizedStep;
  readonly task: NormalizedTask;
}

/** The steps that cannot be undone now without stopping such a task. */
export function slowStartsOf(view: ReadTx, { id, state, why }: NormalizedDeployment): readonly SlowStart[] {
  const isUndoable = state === DeploymentState.DEPLOYING || state === DeploymentState.ROLLING_BACK;
  if (!isUndoable || isReason(why, "cancelled")) return [];
  const steps = stepsOf(view, id);
  return steps.flatMap((step) => {
    const isWritten = step.state === StepState.STARTED || step.state === StepState.DONE;
    const service = isWritten && step.action !== Action.KEEP ? liveService(view, step.objectId) : undefined;
    if (service === undefined) return [];
    // A service that has rolled back by itself is already starting the tasks that the deployment would restore.
    const isRestored = ({ specVersion }: NormalizedTask): boolean =>
      isRollback(service.updateStatus) && specVersion === service.specVersion;
    const task = view.tasks.byService(service.id).find((each) => mayBeMigrating(each) && !isRestored(each));
    if (task === undefined) return [];
    return dependenciesOf(steps, step).some((other) => isBroken(view, other)) ? [] : [{ step, task }];
  });
}

/** Whether the step's service keeps failing, or the rollback has removed it. */
function isBroken(view: ReadTx, { action, kind, objectId, state }: NormalizedStep): boolean {
  if (kind !== StepKind.SERVICE) return false;
  const service = liveService(view, objectId);
  if (service === undefined) return action === Action.CREATE && state === StepState.UNDONE;
  return serviceProgressOf(view, service).failure !== undefined;
}

/** Includes indirect dependencies. */
function dependenciesOf(steps: readonly NormalizedStep[], { after }: NormalizedStep): readonly NormalizedStep[] {
  const positions = new Set(after);
  for (const position of positions) for (const earlier of steps[position]?.after ?? []) positions.add(earlier);
  return [...positions].flatMap((position) => steps[position] ?? []);
}

/**
 * Whether `other`, which came up late or is still starting, may be why `failing` keeps failing. A slow start has no
 * time limit, so it never excuses its own dependency, and only a dependency excuses a failure past the old deadline.
 */
export function mayExcuse(
  turn: Turn,
  { failing, other }: Readonly<Record<"failing" | "other", NormalizedStep>>,
): boolean {
  const { deployment, now, stalls, tx } = turn;
  const steps = turn.steps();
  const needs = (step: NormalizedStep, { id }: NormalizedStep): boolean =>
    dependenciesOf(steps, step).some((each) => each.id === id);
  if (needs(failing, other)) return true;
  if (needs(other, failing) && tx.tasks.byService(other.objectId).some(mayBeMigrating)) return false;
  const limitAtMs = stalls.deadline({ fromMs: deployment.meta.createdAtMs, limitMs: deployment.timeoutMs });
  return now < limitAtMs || slowStartsOf(tx, deployment).length === 0;
}

/** The message of a step whose rollback waits. Its code tells the deploy's command to stop waiting. */
export function heldRollbackNote({ deployment, now }: Turn, slow: SlowStart): Note {
  const text = `its rollback waits for ${slowStartText(slow, deployment)}`;
  const isLong = isReason(slow.step.why, "rollback-held") || now >= deployment.meta.updatedAtMs + HELD_ROLLBACK_MS;
  return isLong ? coded(because("rollback-held"), text) : compose(text);
}

/** What the deployment is waiting for. Viewers see it. The command comes first, because a table cuts the text short. */
export function slowStartText({ task }: SlowStart, { stack }: NormalizedDeployment): string {
  const cause = `task ${taskName(task)} is still starting, and may be migrating its data`;
  return `a slow start or "tsswarm stack cancel ${stack}": ${cause}; keep waiting with "tsswarm stack wait ${stack}"`;
}

/** The positions of the slow steps, and of the steps that they depend on, because a migration may be using those. */
export function heldPositions(steps: readonly NormalizedStep[], slow: readonly SlowStart[]): ReadonlySet<number> {
  return new Set(slow.flatMap(({ step }) => [step, ...dependenciesOf(steps, step)]).map(({ position }) => position));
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
