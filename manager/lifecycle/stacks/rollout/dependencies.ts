// Finds the steps that a step depends on, and those of them that it cannot be using.

import { type NormalizedStep, StepKind, StepState } from "../../../../proto/model/service/stack.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type ServiceProgress, serviceProgressOf } from "./service-progress.ts";

/** Includes indirect dependencies. */
export function dependenciesOf(steps: readonly NormalizedStep[], { after }: NormalizedStep): readonly NormalizedStep[] {
  const positions = new Set(after);
  for (const position of positions) for (const earlier of steps[position]?.after ?? []) positions.add(earlier);
  return [...positions].flatMap((position) => steps[position] ?? []);
}

export function isRolledBack({ state }: NormalizedStep): boolean {
  return state === StepState.UNDOING || state === StepState.UNDONE || state === StepState.FAILED;
}

/** Whether the step's service keeps failing, or its rollback has begun. */
export function isBroken(view: ReadTx, step: NormalizedStep): boolean {
  return step.kind === StepKind.SERVICE && (isRolledBack(step) || progressOf(view, step)?.failure !== undefined);
}

/** Whether a dependency of the failing service is still starting, or has come up since its last attempts. */
export function mayRecover(view: ReadTx, steps: readonly NormalizedStep[], failing: NormalizedStep): boolean {
  const sinceMs = progressOf(view, failing)?.failingSinceMs ?? Infinity;
  return dependenciesOf(steps, failing).some((other) => (progressOf(view, other)?.upAtMs ?? 0) > sinceMs);
}

/** Whether a task runs with the spec that the deployment gave to the step's service. */
export function isPartlyUp(view: ReadTx, step: NormalizedStep): boolean {
  return !isRolledBack(step) && (progressOf(view, step)?.ready ?? 0) > 0;
}

function progressOf(view: ReadTx, { objectId }: NormalizedStep): ServiceProgress | undefined {
  const service = liveService(view, objectId);
  return service && serviceProgressOf(view, service);
}
