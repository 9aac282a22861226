// Deployments in the store: finding them and their steps, and the changes of state that both the API and the leader's pass make.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { DeploymentStep, type StackRequest } from "../../../proto/gen/stacks.ts";
import { DeploymentState, type Step, type WholeDeployment, hasEnded, withMeta } from "../../../proto/model/stack.ts";
import type { ReadTx } from "../../store/tx.ts";

/** Of a deploy without rolling updates; and the least that a rollback or a removal has, however short the deploy's time was. */
export const TIMEOUT_MS = 600_000;
/** In a deployment's reason, before and after the name of who ended it. */
export const CANCELLED_BY = "cancelled by ";
export const IS_REMOVING = " is removing the stack";

export function newestDeployment(view: ReadTx, stack: string): WholeDeployment | undefined {
  return view.deployments.byStack(stack).toSorted((a, b) => b.number - a.number)[0];
}

/** The one that the request began; without an id the newest. One that is not stored whole does not count. */
export function deploymentOf(view: ReadTx, { stack, requestId }: StackRequest): WholeDeployment | undefined {
  return view.deployments
    .byStack(stack)
    .toSorted((a, b) => b.number - a.number)
    .find((each) => each.state !== DeploymentState.STORING && (requestId === "" || each.requestId === requestId));
}

export function stepsOf(view: ReadTx, deploymentId: string): readonly Step[] {
  return view.deploymentSteps.byDeployment(deploymentId).toSorted((a, b) => a.position - b.position);
}

export function newStep(deploymentId: string, position: number, facts: Partial<Step>): Step {
  return withMeta({ ...DeploymentStep.create(), ...facts, id: `${deploymentId}-${position}`, deploymentId, position });
}

export function entering(deployment: WholeDeployment, state: DeploymentState, now: UnixMs): WholeDeployment {
  const leastMs = state === DeploymentState.DEPLOYING ? 0 : TIMEOUT_MS;
  return { ...deployment, state, deadlineAtMs: now + Math.max(leastMs, deployment.timeoutMs) };
}

export function failing(deployment: WholeDeployment, reason: string, now: UnixMs): WholeDeployment {
  const state = deployment.noRollback ? DeploymentState.FAILED : DeploymentState.ROLLING_BACK;
  return { ...entering(deployment, state, now), reason };
}

/** Does a deployment still need the versions under this id: of a secret or a config that it may roll back, or of a step that is to write one? */
export function needsVersions(view: ReadTx, fileId: string): boolean {
  return [view.deploymentSteps.get(fileId), ...view.deploymentSteps.byObject(fileId)].some((step) => {
    const deployment = view.deployments.get(step?.deploymentId ?? "");
    return deployment !== undefined && !hasEnded(deployment);
  });
}
