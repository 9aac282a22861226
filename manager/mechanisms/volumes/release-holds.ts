// Keeps a stack's tasks from starting while a release takes its snapshots, or a rollback takes its data back.
// Invariant: once a rollback has begun to restore data, a task starts only with the release that matches the data.

import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { RewindPhase } from "../../../proto/model/service/release-data.ts";
import {
  DeploymentState,
  type NormalizedDeployment,
  STACK_LABEL,
  StepState,
  hasEnded,
} from "../../../proto/model/service/stack.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isFinished } from "./jobs.ts";

export const SNAPSHOTS_OWNER_PREFIX = "snapshots ";

export function isTakingSnapshots(tx: ReadTx, stack: string): boolean {
  return !tx.volumeJobs.byOwner(SNAPSHOTS_OWNER_PREFIX + stack).every(isFinished);
}

/** The stack's latest deployment, if that is a rollback with data. */
export function latestRewind(tx: ReadTx, stack: string): NormalizedDeployment | undefined {
  const all = tx.deployments.byStack(stack);
  const isLatest = ({ number, state }: NormalizedDeployment): boolean =>
    state !== DeploymentState.STORING &&
    all.every((other) => other.number <= number || other.state === DeploymentState.STORING);
  return all.find((each) => each.rewind !== undefined && isLatest(each));
}

/** Explains why the task may not start yet. Returns undefined if it may. */
export function whyAwaitsRelease(tx: ReadTx, task: NormalizedTask): string | undefined {
  const stack = task.serviceLabels[STACK_LABEL];
  if (stack === undefined) return undefined;
  if (isTakingSnapshots(tx, stack)) return `it is waiting for the snapshots of stack ${stack}`;
  const deployment = latestRewind(tx, stack);
  const phase = deployment?.rewind?.phase;
  if (phase === RewindPhase.MISMATCHED)
    return `its data may not match its release, because a rollback failed: run "tsswarm rollback --with-data ${stack}" again`;
  if (deployment === undefined || hasEnded(deployment) || phase === RewindPhase.ABANDONED) return undefined;
  const isHeld = phase === RewindPhase.RESTORING || awaitsStep(tx, deployment, task);
  return isHeld ? `it is waiting for the rollback of stack ${stack} with its data` : undefined;
}

function awaitsStep(tx: ReadTx, { id }: NormalizedDeployment, task: NormalizedTask): boolean {
  const service = tx.services.get(task.serviceId);
  const step = tx.deploymentSteps.byObject(task.serviceId).find(({ deploymentId }) => deploymentId === id);
  return step?.state === StepState.WAITING || (service !== undefined && isOutdated(tx, task, service));
}
