// Keeps a deployment from stopping a task that may be migrating its data (proto/model/task/slow-start.ts). Its time limit
// is postponed and its rollback waits, until the task is ready or exits, or a user cancels the deployment. A
// dependency that keeps failing still fails the deployment and is rolled back, because the task may be waiting for it.

import { because, isReason } from "../../../../proto/base/reason.ts";
import { type Note, coded, compose } from "../../../../proto/model/note.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { closedPortsText } from "../../../../proto/model/routes/closed-ports.ts";
import {
  Action,
  DeploymentState,
  type NormalizedDeployment,
  type NormalizedStep,
  StepState,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";
import { isRollback } from "../../../../proto/model/service/update-plan.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { DEPLOY_TIMEOUT_MS, stepsOf } from "../deployments.ts";
import { awaitedTakers } from "./data-handover.ts";
import { dependenciesOf, isBroken, isPartlyUp, isRolledBack, mayRecover } from "./dependencies.ts";
import { type Turn, updateDeployment } from "./turn.ts";

/** How long a rollback waits before the deploy's command gives up on it. Most tasks start sooner. */
const HELD_ROLLBACK_MS = 60_000;

export interface SlowStart {
  readonly step: NormalizedStep;
  readonly task: NormalizedTask;
  /** Its dependencies that keep failing, or are rolled back. */
  readonly broken: readonly NormalizedStep[];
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
    return [{ step, task, broken: dependenciesOf(steps, step).filter((other) => isBroken(view, other)) }];
  });
}

/** Whether the time limit of the deployment's current state is postponed. */
function isPostponed({ deployment, tx }: Turn): boolean {
  const isDeploying = deployment.state === DeploymentState.DEPLOYING;
  return slowStartsOf(tx, deployment).some(({ broken }) => !isDeploying || broken.length === 0);
}

/**
 * Whether `other`, which came up late or is still starting, may be why `failing` keeps failing. A slow start has no
 * time limit, so it never excuses its own dependency, and only a dependency excuses a failure past the old deadline.
 */
export function mayExcuse(
  turn: Turn,
  { failing, other }: Readonly<Record<"failing" | "other", NormalizedStep>>,
): boolean {
  const { tx } = turn;
  const steps = turn.steps();
  const needs = (step: NormalizedStep, { id }: NormalizedStep): boolean =>
    dependenciesOf(steps, step).some((each) => each.id === id);
  if (needs(failing, other)) return true;
  if (needs(other, failing) && tx.tasks.byService(other.objectId).some(mayBeMigrating)) return false;
  return !isPastOldDeadline(turn) || !isPostponed(turn);
}

function isPastOldDeadline({ deployment, now, stalls }: Turn): boolean {
  return now >= stalls.deadline({ fromMs: deployment.meta.createdAtMs, limitMs: deployment.timeoutMs });
}

/**
 * Names the slow starts' dependencies that keep failing past the old deadline, or returns "". The current deadline may
 * never come, because each moment in which such a dependency runs postpones it.
 */
export function overdueDependencies(turn: Turn): string {
  if (!turn.isOverdue && !isPastOldDeadline(turn)) return "";
  const counts = (step: NormalizedStep): boolean => turn.isOverdue || !mayRecover(turn.tx, turn.steps(), step);
  return slowStartsOf(turn.tx, turn.deployment)
    .map((slow) => brokenText({ ...slow, broken: slow.broken.filter(counts) }))
    .join("");
}

/** The message of a step whose rollback waits. Its code tells the deploy's command to stop waiting. */
export function heldRollbackNote({ deployment, now }: Turn, slow: SlowStart): Note {
  const text = `its rollback waits for ${slowStartText(slow, deployment)}`;
  const isLong = isReason(slow.step.why, "rollback-held") || now >= deployment.meta.updatedAtMs + HELD_ROLLBACK_MS;
  return isLong ? coded(because("rollback-held"), text) : compose(text);
}

/** What the deployment is waiting for. Viewers see it. The command comes first, because a table cuts the text short. */
export function slowStartText(slow: SlowStart, { stack }: NormalizedDeployment): string {
  const { closedPorts } = slow.task.status;
  const ports = closedPorts === undefined ? "" : ` (${closedPortsText(closedPorts)})`;
  const cause = `task ${taskName(slow.task)} is still starting${ports}, and may be migrating its data${brokenText(slow)}`;
  return `a slow start or "tsswarm stack cancel ${stack}": ${cause}; keep waiting with "tsswarm stack wait ${stack}"`;
}

/** Empty, or a clause that names the dependency that the task may be waiting for. */
function brokenText({ broken: [other], step }: SlowStart): string {
  if (other === undefined) return "";
  return `; ${stepTitle(step)} depends on ${stepTitle(other)}, which ${isRolledBack(other) ? "is rolled back" : "keeps failing"}`;
}

/**
 * The positions of the slow steps, and of the steps that they depend on, because a migration may be using those. A broken
 * one that is down is left out, unless its rollback would stop the service that took over its data.
 */
export function heldPositions(turn: Turn, slow: readonly SlowStart[]): ReadonlySet<number> {
  const steps = turn.steps();
  const held = slow.flatMap(({ broken, step }) => {
    const free = broken.filter((other) => !isPartlyUp(turn.tx, other) && awaitedTakers(turn, other).length === 0);
    return [step, ...dependenciesOf(steps, step).filter(({ id }) => !free.some((other) => other.id === id))];
  });
  return new Set(held.map(({ position }) => position));
}

/**
 * Returns whether it has postponed the deadline, which leaves time for the remaining steps once the task is ready. A
 * user's timeout that has passed becomes the default one, which tells their command to stop waiting.
 */
export function postponeDeadline(turn: Turn): boolean {
  const { deployment, now } = turn;
  const { deadlineAtMs, hasDefaultTimeout = false, meta, state } = deployment;
  const isUsers = state === DeploymentState.DEPLOYING && !hasDefaultTimeout;
  const isTimedOut = isUsers ? turn.isOverdue : !hasDefaultTimeout && now >= meta.createdAtMs + deployment.timeoutMs;
  const isNear = !isUsers && deadlineAtMs !== 0 && deadlineAtMs - now < DEPLOY_TIMEOUT_MS / 2;
  if (!(isTimedOut || isNear) || !isPostponed(turn)) return false;
  const timeoutMs = isTimedOut ? Math.max(deployment.timeoutMs, DEPLOY_TIMEOUT_MS) : deployment.timeoutMs;
  const timeout = isTimedOut ? { timeoutMs, hasDefaultTimeout: true } : {};
  updateDeployment(turn, { ...deployment, ...timeout, deadlineAtMs: now + DEPLOY_TIMEOUT_MS });
  return true;
}
