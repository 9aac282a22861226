// Deploys and removals of stacks as long operations.

import { isReason } from "../../../../proto/base/reason.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { DataFill_Phase as Fill } from "../../../../proto/gen/data-fills.ts";
import { DeploymentStep_State } from "../../../../proto/gen/stacks.ts";
import {
  DeploymentState,
  type NormalizedDeployment,
  hasEnded,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";
import {
  type Described,
  type OperationSource,
  type Outcome,
  type Running,
  subject,
} from "../../../operations/source.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { slowStartText, slowStartsOf } from "./slow-starts.ts";
import { RewindPhase } from "../../../../proto/model/service/release-data.ts";

const STEPS_NAMED_MAX = 3;

export const deploys: OperationSource = {
  kind: "deploy",
  // One that is still being stored has changed nothing, and its caller may be gone.
  running: (view, about) =>
    (about === undefined ? view.deployments.all() : view.deployments.byStack(about.name))
      .filter((each) => each.state !== DeploymentState.STORING && !hasEnded(each))
      .map((each) => running(view, each)),
  ended: (view) =>
    view.deployments
      .all()
      .filter(hasEnded)
      .map((each) => ({ ...described(each), outcome: outcomeOf(each) })),
};

function described({ author, id, isRemoval, meta, rewind, stack }: NormalizedDeployment): Described {
  const what = isRemoval ? "removed" : rewind === undefined ? "deployed" : "rolled back with its data";
  const summary = `stack ${stack} is being ${what} by ${author}`;
  return { key: id, subjects: [subject("stack", stack)], summary, author, startedAtMs: meta.createdAtMs };
}

function running(view: ReadTx, deployment: NormalizedDeployment): Running {
  const { id, isRemoval, requestId, stack, state } = deployment;
  const steps = view.deploymentSteps
    .byDeployment(id)
    .filter((step) => step.state === DeploymentStep_State.STARTED || step.state === DeploymentStep_State.UNDOING);
  const isFilling = state === DeploymentState.DEPLOYING && (deployment.fill?.phase ?? Fill.DONE) !== Fill.DONE;
  const beforeSteps = isFilling ? "the data of its volumes" : "";
  const names = steps.length === 0 ? beforeSteps : shortList(steps.map(stepTitle), STEPS_NAMED_MAX);
  const ofSteps = state === DeploymentState.ROLLING_BACK ? `the rollback of ${names || "the stack"}` : names;
  const usual = deployment.rewind?.phase === RewindPhase.RESTORING ? "the restore of its volumes" : ofSteps;
  const [slow] = slowStartsOf(view, deployment);
  const isCancellable = state === DeploymentState.DEPLOYING || state === DeploymentState.ROLLING_BACK;
  return {
    ...described(deployment),
    waiting: slow === undefined ? usual : slowStartText(slow, deployment),
    cancel: isCancellable ? { method: "cancelDeployment", request: { stack, requestId } } : undefined,
    advice: `wait for that with "stack wait ${stack}"${isRemoval ? "" : `, or stop it with "stack cancel ${stack}"`}`,
  };
}

function outcomeOf({ reason, state, why }: NormalizedDeployment): Outcome {
  if (state === DeploymentState.COMPLETE) return "succeeded";
  return isReason(why, "cancelled") ? "cancelled" : { error: reason };
}
