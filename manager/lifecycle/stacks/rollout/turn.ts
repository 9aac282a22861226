// The context for processing one deployment in one run of the passes: its current steps, and atomic writes.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { exhausted, hasReason, isSwarmError } from "../../../../proto/base/errors.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import {
  type NormalizedStep,
  type NormalizedDeployment,
  DeploymentState,
  withoutPayload,
} from "../../../../proto/model/service/stack.ts";
import { isPaused } from "../../../../proto/model/service/update-plan.ts";
import { type Note, quoted, asMessage, compose } from "../../../../proto/model/note.ts";
import { stateTimeoutMs, stepsOf } from "../deployments.ts";
import type { Writer } from "../write-service.ts";
import { resumed } from "../../services/steer-update.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { NewId, TimedRun } from "../../../mechanisms/passes/pass.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";

/** The transaction is full. Earlier writes are kept, and the next run continues. */
export class TransactionFull extends Error {}

export interface Turn extends Writer {
  readonly now: UnixMs;
  readonly limit: number;
  readonly stalls: Stalls;
  /** The steps as they are in the transaction, sorted by position. */
  readonly steps: () => readonly NormalizedStep[];
  readonly isOverdue: boolean;
}

export function beginTurn(
  tx: WriteTx,
  deployment: NormalizedDeployment,
  run: TimedRun & { readonly newId: NewId },
): Turn {
  const steps = (): readonly NormalizedStep[] => stepsOf(tx, deployment.id);
  return { ...run, tx, deployment, steps, isOverdue: run.now >= deadlineOf(deployment, run.stalls) };
}

/**
 * The stored deadline is final for the user's --timeout, for a cancelled rollback, which has 0, and for the storing of
 * steps, which an outage interrupts anyway. Any other is a stall limit.
 */
function deadlineOf(deployment: NormalizedDeployment, stalls: Stalls): UnixMs {
  const { deadlineAtMs, hasDefaultTimeout = false, state } = deployment;
  const isUsers = state === DeploymentState.DEPLOYING && !hasDefaultTimeout;
  if (isUsers || deadlineAtMs === 0 || state === DeploymentState.STORING) return deadlineAtMs;
  const limitMs = stateTimeoutMs(deployment, state);
  return stalls.deadline({ fromMs: deadlineAtMs - limitMs, limitMs });
}

/** Rereads the step, because writing one service may change the step of another. */
export function currentStep({ tx }: Turn, step: NormalizedStep): NormalizedStep {
  return tx.deploymentSteps.get(step.id) ?? step;
}

/** Runs `action` atomically. If it does not fit, undoes it and throws TransactionFull. */
export function write({ tx, limit }: Pick<Turn, "limit" | "tx">, action: () => void): void {
  const isFirst = tx.changeCount === 0;
  tx.nested(() => {
    action();
    if (tx.fits(isFirst ? Infinity : limit, [])) return;
    throw isFirst ? exhausted("the change is too large for the Raft log") : new TransactionFull();
  });
}

/** Like `write`, but returns the error message if the change is rejected. */
export function attempt(turn: Turn, action: () => void): Note | undefined {
  try {
    write(turn, action);
    return undefined;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return hasReason(error, "object-removed") ? compose(error.message) : quoted(error.message);
  }
}

export type StepChange = Partial<Omit<NormalizedStep, "message" | "why">> & { readonly message?: Note | undefined };

/** Updates the step if it changed, dropping its payload, which is no longer needed. */
export function updateStep(turn: Turn, step: NormalizedStep, change: StepChange): void {
  const before = currentStep(turn, step);
  const after = { ...withoutPayload(before), ...change, ...asMessage(change.message ?? "") };
  if (!equalValues(before, after)) write(turn, () => turn.tx.deploymentSteps.update(after));
}

/** Whether the update is paused until a user promotes its canary. If resumed, it would pause again at once. */
export function awaitsPromotion({ updateStatus: status }: NormalizedService): boolean {
  return isPaused(status) && status.canary > 0 && status.failedSlots.length === 0;
}

/** Resumes the service's update. Returns false if it was not paused, or awaits a promotion. */
export function resume(turn: Turn, service: NormalizedService): boolean {
  const { updateStatus: status } = service;
  if (!isPaused(status) || awaitsPromotion(service)) return false;
  write(turn, () => turn.tx.services.update({ ...service, updateStatus: resumed(status) }));
  return true;
}

export function updateDeployment(turn: Turn, deployment: NormalizedDeployment): void {
  write(turn, () => turn.tx.deployments.update(deployment));
}
