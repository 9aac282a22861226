// Describes a deployment in lines of text: its plan, the action on each object in Docker's wording, and progress. Pure.

import { printBytes } from "../../../../proto/base/units.ts";
import type { DeploymentStep, PlannedStep } from "../../../../proto/gen/stacks.ts";
import { Action, StepKind, StepState, isRemoval, stepTitle } from "../../../../proto/model/service/stack.ts";
import type { StackEvent } from "./wait.ts";
import { progressLines as routeLines } from "../service/progress/lines.ts";
import { fillLines } from "./data-from.ts";
import type { ExpiryEvent } from "./expiry.ts";
import { printLifetime } from "../../../../proto/model/service/expiry.ts";
import { protectionLines } from "./protection.ts";

/** With `quiet`, only the actions on objects have lines. */
export function progressLines(
  event: StackEvent,
  { quiet = false }: { readonly quiet?: boolean } = {},
): readonly string[] {
  if (event.kind === "step-planned") return actionLines(event.step);
  if (event.kind === "step") return stepLines(event.step, { before: event.before, quiet });
  if (event.kind === "data-restored") return event.volumes.map((name) => `Restored volume ${name}`);
  if (event.kind === "data") return fillLines(event, { quiet });
  if (quiet || event.kind === "accepted") return [];
  if (event.kind === "expiry") return [expiryLine(event)];
  if (event.kind === "protecting" || event.kind === "protected") return protectionLines(event);
  if (event.kind === "files-stored") return [`Sent ${event.path} (${printBytes(event.bytes)})`];
  if (event.kind === "rolling-back") return [`Failed: ${event.deployment.reason}`];
  if (event.kind === "deployed") {
    const release = event.release === undefined ? [] : [`Release ${event.release} is complete`];
    return [...release, `Stack ${event.name} is ${event.changed ? "deployed" : "up to date"}`];
  }
  return routeLines(event);
}

function expiryLine({ expiresMs, name }: ExpiryEvent): string {
  if (expiresMs === 0) return `Stack ${name} does not expire after this deploy`;
  return `Stack ${name} expires ${printLifetime(expiresMs)} after this deploy, with its volumes and images`;
}

/** Describes the step's action. Returns nothing for an unchanged object. */
function actionLines(step: DeploymentStep): readonly string[] {
  if (step.action === Action.KEEP) return [];
  if (step.action === Action.UPDATE) return [`Updating ${stepTitle(step)} (id: ${step.objectId})`];
  return [`${isRemoval(step) ? "Removing" : "Creating"} ${stepTitle(step)}`];
}

/** The lines to print for a step whose previous state was `before`. */
function stepLines(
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
