// Lookups and state transitions of stored deployments, shared by the API and the leader's pass.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { DeploymentStep, type StackRequest } from "../../../proto/gen/stacks.ts";
import {
  DeploymentState,
  type NormalizedStep,
  type NormalizedDeployment,
  hasEnded,
  withMeta,
} from "../../../proto/model/service/stack.ts";
import { type Note, asMessage } from "../../../proto/model/note.ts";
import { movingEntries } from "../../mechanisms/routing/moving-routes.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** The timeout of a deploy without rolling updates, and the minimum timeout of any rollback or removal. */
export const DEPLOY_TIMEOUT_MS = 600_000;

export function newestDeployment(view: ReadTx, stack: string): NormalizedDeployment | undefined {
  return view.deployments.byStack(stack).toSorted((a, b) => b.number - a.number)[0];
}

/**
 * Whether the stack has a newer deployment, and no route depends on this one to stay closed. A removal records where
 * the data was, which a failed deploy does not make obsolete.
 */
export function isSuperseded(view: ReadTx, deployment: NormalizedDeployment): boolean {
  const later = view.deployments.byStack(deployment.stack).filter(({ number }) => number > deployment.number);
  const isReplaced = later.some(({ state }) => !deployment.isRemoval || state === DeploymentState.COMPLETE);
  return isReplaced && movingEntries(view, deployment).length === 0;
}

/**
 * Returns the deployment that the request started, or the newest if there is no request ID. Ignores incomplete ones.
 */
export function deploymentOf(view: ReadTx, { stack, requestId }: StackRequest): NormalizedDeployment | undefined {
  return view.deployments
    .byStack(stack)
    .toSorted((a, b) => b.number - a.number)
    .find((each) => each.state !== DeploymentState.STORING && (requestId === "" || each.requestId === requestId));
}

export function stepsOf(view: ReadTx, deploymentId: string): readonly NormalizedStep[] {
  return view.deploymentSteps.byDeployment(deploymentId).toSorted((a, b) => a.position - b.position);
}

export function newStep(deploymentId: string, position: number, info: Partial<NormalizedStep>): NormalizedStep {
  return withMeta({ ...DeploymentStep.create(), ...info, id: `${deploymentId}-${position}`, deploymentId, position });
}

export function withDeploymentState(
  deployment: NormalizedDeployment,
  state: DeploymentState,
  now: UnixMs,
): NormalizedDeployment {
  return { ...deployment, state, deadlineAtMs: now + stateTimeoutMs(deployment, state) };
}

export function stateTimeoutMs({ timeoutMs }: NormalizedDeployment, state: DeploymentState): number {
  return state === DeploymentState.DEPLOYING ? timeoutMs : Math.max(DEPLOY_TIMEOUT_MS, timeoutMs);
}

export function failedDeployment(deployment: NormalizedDeployment, reason: Note, now: UnixMs): NormalizedDeployment {
  const state = deployment.noRollback ? DeploymentState.FAILED : DeploymentState.ROLLING_BACK;
  return withDeploymentState(withFailure(deployment, reason), state, now);
}

/** Ends the deployment without a rollback. */
export function withFailure(deployment: NormalizedDeployment, reason: Note): NormalizedDeployment {
  const { message, why } = asMessage(reason);
  return { ...deployment, state: DeploymentState.FAILED, reason: message, why };
}

/**
 * Whether an active deployment needs the versions under this ID, to roll back a secret or config or as staged content.
 */
export function needsVersions(view: ReadTx, fileId: string): boolean {
  return [view.deploymentSteps.get(fileId), ...view.deploymentSteps.byObject(fileId)].some((step) => {
    const deployment = view.deployments.get(step?.deploymentId ?? "");
    return deployment !== undefined && !hasEnded(deployment);
  });
}
