// Pruning cannot be rolled back, so it comes last in a deploy. But a service that is to be pruned may hold a port that
// a new service or the routers need. Such a service is removed early, and is restored if the deploy fails.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { HOST_DRIVER } from "../../../../proto/model/network/driver.ts";
import { isIngressPort } from "../../../../proto/model/network/port.ts";
import {
  Action,
  DeploymentState,
  type NormalizedDeployment,
  type NormalizedStep,
  StepState,
} from "../../../../proto/model/service/stack.ts";
import { applyStep } from "../apply.ts";
import { rollBackService } from "../write-service.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { settleRenewals } from "./settle-files.ts";
import { type Turn, attempt, currentStep, updateDeployment, write } from "./turn.ts";
import { withDeploymentState } from "../deployments.ts";

/**
 * Whether the step prunes a service that may have a port of another. A service gives up a published port to the step
 * that needs it, so only the tasks of one that has been changed can still have it, in host mode.
 */
export function prunesPortHolder(tx: ReadTx, { action, objectId, specBefore }: NormalizedStep): boolean {
  const spec = action === Action.REMOVE ? liveService(tx, objectId)?.spec : undefined;
  if (spec === undefined) return false;
  const isHost = (target: string): boolean => (tx.networks.get(target)?.spec.driver ?? target) === HOST_DRIVER;
  return (
    spec.task.networks.some(({ target }) => isHost(target)) || !(specBefore?.endpoint?.ports ?? []).every(isIngressPort)
  );
}

/** Returns whether it removed any. */
export function removePortHolders(turn: Turn, steps: readonly NormalizedStep[]): boolean {
  const failures = steps
    .filter((step) => prunesPortHolder(turn.tx, step))
    .map((step) => attempt(turn, () => applyStep(turn, { ...currentStep(turn, step), action: Action.REMOVE_FIRST })));
  return failures.includes(undefined);
}

/** Stores a rollout's failure. If no rollback follows to restore the port holders, they return in the same write. */
export function failRollout(turn: Turn, failed: NormalizedDeployment): void {
  // On restored data, the remaining steps must still be applied (rewind.ts).
  if (failed.rewind !== undefined) {
    updateDeployment(turn, withDeploymentState(failed, DeploymentState.ROLLING_BACK, turn.now));
    return;
  }
  const steps = failed.state === DeploymentState.FAILED ? turn.steps() : [];
  // A removal that the plan put first has a step that waits for it and replaces its service, so it stays. The other
  // early removals are those of port holders.
  const awaited = new Set(steps.flatMap(({ after }) => after));
  const holders = steps.filter(({ action, position }) => action === Action.REMOVE_FIRST && !awaited.has(position));
  write(turn, () => {
    for (const step of holders) bringBack({ ...turn, deployment: failed }, step);
    turn.tx.deployments.update(failed);
  });
  if (failed.state === DeploymentState.FAILED) settleRenewals(turn);
}

function bringBack(turn: Turn, step: NormalizedStep): void {
  const { tx } = turn;
  try {
    tx.nested(() =>
      tx.deploymentSteps.update({ ...step, objectId: rollBackService(turn, step), state: StepState.UNDONE }),
    );
  } catch (error) {
    // The service cannot return if a change that stays in effect has taken its port or route. That change has replaced
    // it, so it is safe to continue.
    if (!isSwarmError(error)) throw error;
  }
}
