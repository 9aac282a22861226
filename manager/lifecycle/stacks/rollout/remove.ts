// Removes a stack's objects: services first, then the objects they used once their tasks have stopped. Used by `stack
// rm`, by `--prune` and to undo a failed deploy.

import {
  Action,
  DeploymentState,
  type NormalizedStep,
  StepKind,
  StepState,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";
import { isOnNetwork } from "../../../../proto/model/task/networks.ts";
import { isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { compose, noteOf } from "../../../../proto/model/note.ts";
import { removeObject } from "../apply.ts";
import { withFailure } from "../deployments.ts";
import { isTerminatedOrLost } from "../../../mechanisms/orchestrator/slots.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type Turn, attempt, updateDeployment, updateStep, write } from "./turn.ts";
import { hasExpired } from "../../../../proto/model/service/expiry.ts";

const FAILURES_NAMED_MAX = 10;

/** Whether all of the service's stopping tasks have exited, ignoring nodes that are down. */
export function hasStopped(tx: ReadTx, { objectId }: NormalizedStep): boolean {
  const service = tx.services.get(objectId);
  if (service === undefined) return true;
  const tasks = tx.tasks.byService(objectId);
  if (!service.pendingDelete)
    return tasks.every((task) => wantsToRun(task.desiredState) || isTerminatedOrLost(tx, task));
  // A removed service holds its addresses until it is deleted, which happens with its last task. So if it has no tasks
  // or an exited one, that is worth waiting for. It counts as stopped only if all that remain are lost.
  return tasks.length > 0 && tasks.every((task) => !isTerminal(task.status.state) && isTerminatedOrLost(tx, task));
}

export function advanceRemoval(turn: Turn): void {
  const steps = turn.steps().filter(({ action }) => action === Action.REMOVE);
  const services = steps.filter(({ kind }) => kind === StepKind.SERVICE);
  for (const step of services) if (step.state === StepState.WAITING) removeService(turn, step, StepState.DONE);
  if (!turn.isOverdue && !services.every((step) => hasStopped(turn.tx, step))) return;
  for (const step of steps) if (step.kind !== StepKind.SERVICE && step.state === StepState.WAITING) release(turn, step);
  // The expiry pass finishes its removals, once the data is gone too.
  if (!turn.tx.expirations.byStack(turn.deployment.stack).some(hasExpired)) finish(turn, DeploymentState.COMPLETE);
}

export function removeService(turn: Turn, step: NormalizedStep, state: StepState): void {
  write(turn, () => {
    const maintenance = liveService(turn.tx, step.objectId)?.maintenance;
    removeObject(turn.tx, step);
    updateStep(turn, step, { state, ...(maintenance && { maintenance }) });
  });
}

/** Removes a network, secret or config. Defers the removal if only tasks that cannot be stopped now block it. */
export function release(turn: Turn, step: NormalizedStep): void {
  const message = attempt(turn, () => {
    removeObject(turn.tx, step);
    updateStep(turn, step, { state: step.action === Action.REMOVE ? StepState.DONE : StepState.UNDONE });
  });
  if (message === undefined) return;
  updateStep(turn, step, { state: isBeingReleased(turn.tx, step) ? StepState.DEFERRED : StepState.FAILED, message });
}

/** Whether it is a network that no service needs and that only departing services and tasks still hold. */
function isBeingReleased(tx: ReadTx, { objectId }: NormalizedStep): boolean {
  const services = tx.services.all();
  const users = services.filter(({ spec }) => isOnNetwork(spec.task, objectId));
  if (users.length > 0) return users.every(({ pendingDelete }) => pendingDelete);
  const isThere = ({ networkId }: { readonly networkId: string }): boolean => networkId === objectId;
  return services.some(
    ({ id, endpoint }) =>
      endpoint?.virtualAddresses.some(isThere) === true ||
      tx.tasks.byService(id).some((task) => !isTerminal(task.status.state) && task.networks.some(isThere)),
  );
}

/** Ends the deployment in this state, unless a step has failed. */
export function finish(turn: Turn, state: DeploymentState): void {
  const { deployment } = turn;
  const failed = turn.steps().filter((step) => step.state === StepState.FAILED);
  if (failed.length === 0) {
    updateDeployment(turn, { ...deployment, state });
    return;
  }
  const subcommand = state === DeploymentState.ROLLED_BACK ? "roll back" : "remove";
  const lines = failed
    .slice(0, FAILURES_NAMED_MAX)
    .map((step) => compose(`failed to ${subcommand} ${stepTitle(step)}: `, noteOf(step.message, step.why)));
  if (deployment.reason !== "") lines.unshift(noteOf(deployment.reason, deployment.why));
  const reason = lines.reduce((above, line) => compose(above, "\n", line));
  updateDeployment(turn, withFailure(deployment, reason));
}
