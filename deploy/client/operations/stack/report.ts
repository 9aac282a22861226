// Formats a deployment for the terminal: the action on each object in Docker's wording, service progress, and the
// result. Pure.

import type { Deployment, DeploymentStep, PlannedStep } from "../../../../proto/gen/stacks.ts";
import {
  Action,
  DeploymentState,
  StepKind,
  StepState,
  isRemoval,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";

/** Describes the step's action. Returns nothing for an unchanged object. */
export function actionLines(step: DeploymentStep): readonly string[] {
  if (step.action === Action.KEEP) return [];
  if (step.action === Action.UPDATE) return [`Updating ${stepTitle(step)} (id: ${step.objectId})`];
  return [`${isRemoval(step) ? "Removing" : "Creating"} ${stepTitle(step)}`];
}

/** The lines to print for a step whose previous state was `before`. */
export function stepLines(
  step: DeploymentStep,
  { before, quiet }: { readonly before: DeploymentStep | undefined; readonly quiet: boolean },
): readonly string[] {
  const { action, message, state } = step;
  const was = before?.state ?? StepState.WAITING;
  if (state === StepState.WAITING || state === StepState.SKIPPED) return [];
  const isUndone = state === StepState.UNDOING || state === StepState.UNDONE;
  // A service that was to be pruned may only have released a port, so it is not reported as removed.
  const lines = was === StepState.WAITING && !(isUndone && action === Action.REMOVE) ? [...actionLines(step)] : [];
  if (isUndone && was < StepState.UNDOING)
    lines.push(`${action === Action.CREATE ? "Removing" : "Rolling back"} ${stepTitle(step)}`);
  if (state === StepState.DEFERRED && was !== state)
    lines.push(`${message}: it will be removed when it is no longer in use`);
  const hasChanged = message !== "" && (message !== before?.message || state !== was) && state !== StepState.FAILED;
  if (hasChanged && !quiet && step.kind === StepKind.SERVICE) lines.push(`  ${step.name}: ${message}`);
  return lines;
}

/** The error message for a deployment that failed. */
export function failureText({ isRemoval: removes, reason, stack, state }: Deployment): string {
  if (removes) return `Failed to remove some resources from stack: ${stack}\n${reason}`;
  const outcome = state === DeploymentState.ROLLED_BACK ? "was rolled back" : "is partly deployed";
  return `stack ${stack} ${outcome}: ${reason}`;
}

const SIGNS: Readonly<Record<Action, string>> = {
  [Action.KEEP]: "=",
  [Action.CREATE]: "+",
  [Action.UPDATE]: "~",
  [Action.REMOVE]: "-",
  [Action.REMOVE_FIRST]: "-",
};

export function planLines(steps: readonly PlannedStep[]): readonly string[] {
  return steps.flatMap((step) => [
    `${SIGNS[step.action]} ${stepTitle(step)}${step.after.length === 0 ? "" : ` (after ${step.after.join(", ")})`}`,
    ...step.differences.map((line) => `    ${line}`),
  ]);
}

export function planSummary(steps: readonly PlannedStep[]): string {
  const count = (sign: string): number => steps.filter(({ action }) => SIGNS[action] === sign).length;
  return `${count("+")} to create, ${count("~")} to update, ${count("-")} to remove, ${count("=")} unchanged.`;
}
