// Describes a stack's latest deployment and its steps.

import { scoped } from "../cluster/connection.ts";
import { unavailable } from "../../../../proto/base/errors.ts";
import type { Deployment, DeploymentStep } from "../../../../proto/gen/stacks.ts";
import { Action, DeploymentState, StepState, stepTitle, withMeta } from "../../../../proto/model/service/stack.ts";
import type { Status } from "../../api/common.ts";
import type { DeploymentSummary, StepRow } from "../../api/stacks.ts";
import type { ViewContext } from "../handlers.ts";

const STATES: Readonly<Record<DeploymentState, Status>> = {
  [DeploymentState.STORING]: { tone: "busy", label: "Deploying" },
  [DeploymentState.DEPLOYING]: { tone: "busy", label: "Deploying" },
  [DeploymentState.REMOVING]: { tone: "busy", label: "Cleaning up" },
  [DeploymentState.ROLLING_BACK]: { tone: "warning", label: "Rolling back" },
  [DeploymentState.COMPLETE]: { tone: "ok", label: "Deployed" },
  [DeploymentState.ROLLED_BACK]: { tone: "error", label: "Rolled back" },
  [DeploymentState.FAILED]: { tone: "error", label: "Failed" },
};

const REMOVAL_STATES: Partial<Record<DeploymentState, Status>> = {
  [DeploymentState.DEPLOYING]: { tone: "busy", label: "Removing" },
  [DeploymentState.REMOVING]: { tone: "busy", label: "Removing" },
  [DeploymentState.COMPLETE]: { tone: "neutral", label: "Removed" },
  [DeploymentState.FAILED]: { tone: "error", label: "Removal failed" },
};

const STEP_STATES: Readonly<Record<StepState, Status>> = {
  [StepState.WAITING]: { tone: "neutral", label: "Waiting" },
  [StepState.STARTED]: { tone: "busy", label: "In progress" },
  [StepState.DONE]: { tone: "ok", label: "Done" },
  [StepState.UNDOING]: { tone: "warning", label: "Rolling back" },
  [StepState.UNDONE]: { tone: "warning", label: "Rolled back" },
  [StepState.SKIPPED]: { tone: "neutral", label: "Skipped" },
  [StepState.FAILED]: { tone: "error", label: "Failed" },
  [StepState.DEFERRED]: { tone: "warning", label: "Deferred" },
};

/** A deployment that fails without a rollback leaves its steps in the states that they had. */
const ABANDONED: Partial<Record<StepState, Status>> = {
  [StepState.WAITING]: STEP_STATES[StepState.SKIPPED],
  [StepState.STARTED]: STEP_STATES[StepState.FAILED],
  [StepState.UNDOING]: STEP_STATES[StepState.FAILED],
};

const ACTIONS: Readonly<Record<Action, string>> = {
  [Action.KEEP]: "Keep",
  [Action.CREATE]: "Create",
  [Action.UPDATE]: "Update",
  [Action.REMOVE]: "Remove",
  [Action.REMOVE_FIRST]: "Remove",
};

export function deploymentSummary(deployment: Deployment): DeploymentSummary {
  const { author, failedTaskId, isRemoval, meta, number, reason, state } = withMeta(deployment);
  const status = (isRemoval ? REMOVAL_STATES[state] : undefined) ?? STATES[state];
  return {
    number,
    status,
    author,
    startedAtMs: meta.createdAtMs,
    reason,
    failedTaskId,
    canCancel: state === DeploymentState.DEPLOYING && !isRemoval,
  };
}

/** A watch starts with all steps, followed by the deployment. */
export function readDeployment(
  { control, signal }: Pick<ViewContext, "control" | "signal">,
  stack: string,
): Promise<{ readonly deployment: Deployment; readonly steps: readonly DeploymentStep[] }> {
  return scoped([signal], async (until) => {
    const steps: DeploymentStep[] = [];
    for await (const progress of control.watchDeployment({ stack, requestId: "" }, { signal: until })) {
      steps.push(...progress.steps);
      if (progress.deployment !== undefined) return { deployment: progress.deployment, steps };
    }
    throw unavailable("the daemon ended the watch");
  });
}

export async function deploymentSteps(context: ViewContext, stack: string): Promise<readonly StepRow[]> {
  const { deployment, steps } = await readDeployment(context, stack);
  const names = new Map(steps.map(({ name, position }) => [position, name]));
  return steps.map((step) => ({
    id: step.id,
    title: `${ACTIONS[step.action]} ${stepTitle(step)}`,
    status:
      (deployment.state === DeploymentState.FAILED ? ABANDONED[step.state] : undefined) ?? STEP_STATES[step.state],
    after: step.after.flatMap((position) => names.get(position) ?? []),
    message: step.message,
  }));
}
