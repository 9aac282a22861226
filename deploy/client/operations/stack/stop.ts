// Removes a stack, or cancels its deploy.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { ProjectClaim } from "../../../../proto/gen/stack-projects.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { removalWarnings } from "../../../../proto/model/volume/schedule-end.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type Confirmable, confirmingLosses } from "../confirm-losses.ts";
import { deployedServices } from "./deployed.ts";
import { retry } from "../../follow.ts";
import { type StackEvent, type StackTarget, deploymentError, followDeployment, watchSteps } from "./wait.ts";

export interface StackRemoval extends StackTarget, Confirmable {
  /** Also deletes the volumes and images. The stack must have an expiry. */
  readonly expire?: boolean | undefined;
  /** @internal The removal fails if the stack is another project's. */
  readonly claim?: ProjectClaim | undefined;
}

/** A missing stack causes only a warning. */
export async function removeStack(
  client: OperationClient,
  request: StackRemoval,
  onProgress: OnProgress<StackEvent>,
): Promise<void> {
  const { name, claim: project, confirm, detach, expire } = request;
  const control = await client.control();
  const requestId = newId(systemRandom);
  const services = await deployedServices(client, name);
  try {
    await confirmingLosses({ confirm }, (confirmedLosses) =>
      retry(client, () =>
        control.removeStack({ stack: name, requestId, expire, confirmedLosses, project }, { signal: client.signal }),
      ),
    );
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
    onProgress({ kind: "warning", message: asWarning("nothing-to-do", `Nothing found in stack: ${name}`) });
    return;
  }
  onProgress({ kind: "accepted" });
  reportWarnings(
    onProgress,
    services.flatMap(({ spec }) => removalWarnings(spec)),
  );
  await followDeployment(client, { name, requestId, detach }, onProgress);
}

/** Rolls back the deploy in progress. Throws with the reason "deployment-failed" if the rollback fails. */
export async function cancelDeploy(
  client: OperationClient,
  { name, detach = false }: StackTarget,
  onProgress: OnProgress<StackEvent>,
): Promise<void> {
  const control = await client.control();
  const { requestId } = await control.cancelDeployment({ stack: name, requestId: "" }, { signal: client.signal });
  onProgress({ kind: "accepted" });
  await followRollback(client, { name, requestId, detach }, onProgress);
}

/** Follows a deploy that has been cancelled. An empty `requestId` selects the stack's latest. */
export async function followRollback(
  client: OperationClient,
  { name, requestId, detach = false }: StackTarget & { readonly requestId: string },
  onProgress: OnProgress<StackEvent>,
): Promise<void> {
  // The planned steps are those of the deploy, and not of its rollback.
  const onStep = detach ? () => undefined : onProgress;
  const { deployment, warnings } = await watchSteps(client, { name, requestId, detach }, onStep);
  reportWarnings(onProgress, warnings);
  if (!detach && deployment.state !== DeploymentState.ROLLED_BACK) throw deploymentError(client, deployment);
}
