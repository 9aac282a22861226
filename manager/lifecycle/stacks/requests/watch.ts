// Streams a deployment's progress: its current state, then each change until it ends.

import { SwarmError, notFound } from "../../../../proto/base/errors.ts";
import { type DeploymentProgress, DeploymentStep, type StackRequest } from "../../../../proto/gen/stacks.ts";
import {
  DeploymentState,
  type NormalizedDeployment,
  type NormalizedStep,
  hasEnded,
  stepTitle,
  withoutPayload,
} from "../../../../proto/model/service/stack.ts";
import { childSignal } from "../../../../proto/base/abort.ts";
import { type WarningText, asWarning, labeled } from "../../../../proto/base/warning.ts";
import { isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { rollbackWarnings, updateWarnings } from "../../../../proto/model/volume/schedule-end.ts";
import { batchesOf } from "../../../../proto/rpc/pages.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { committedChanges } from "../../../mechanisms/calls/changes.ts";
import { deploymentOf, stepsOf } from "../deployments.ts";
import { dataAdvice } from "../data/advice.ts";
import { protectionOf } from "../failover/status.ts";

const WARNINGS_MAX = 100;

export function findDeployment(view: ReadTx, request: StackRequest): NormalizedDeployment {
  const deployment = deploymentOf(view, request);
  if (deployment === undefined) throw notFound(`no recent deploy found for stack ${request.stack}`);
  return deployment;
}

export async function* watchDeployment(
  store: Store,
  request: StackRequest,
  signal: AbortSignal,
): AsyncGenerator<DeploymentProgress> {
  const first = findDeployment(store.view(), request);
  const { id } = first;
  const present = messages(store.view(), stepsOf(store.view(), id), first);
  if (hasEnded(first)) return yield* present;
  using watching = childSignal(signal);
  try {
    const later = committedChanges(store, watching.signal);
    yield* present;
    for await (const { events } of later) {
      const steps = events.flatMap(({ kind, object }) =>
        kind === "deploymentStep" && object.deploymentId === id ? [object] : [],
      );
      const [deployment] = events.flatMap(({ kind, object }) =>
        kind === "deployment" && object.id === id ? [object] : [],
      );
      yield* messages(store.view(), steps, deployment);
      if (deployment !== undefined && hasEnded(deployment)) return;
    }
  } finally {
    watching.abort(new SwarmError("Cancelled", "the watch has ended"));
  }
}

function* messages(
  view: ReadTx,
  changed: readonly NormalizedStep[],
  deployment: NormalizedDeployment | undefined,
): Generator<DeploymentProgress, void> {
  const brief = changed.map((step) => ({
    ...withoutPayload(step),
    specBefore: undefined,
    specInterrupted: undefined,
    pauseInterrupted: undefined,
    backups: undefined,
  }));
  for (const steps of batchesOf(brief, DeploymentStep))
    yield { steps, deployment: undefined, warnings: [], protection: [] };
  if (deployment === undefined) return;
  const warnings = [...undoneSchedules(view, deployment), ...dataAdvice(view, deployment)];
  const protection = deployment.state === DeploymentState.COMPLETE ? protectionOf(view, deployment.stack) : [];
  yield { steps: [], deployment, warnings, protection };
}

/** Warns of the backup schedules that the rollback of a deployment ends. */
function undoneSchedules(view: ReadTx, { id, state }: NormalizedDeployment): readonly WarningText[] {
  const isRollback = state === DeploymentState.ROLLING_BACK || state === DeploymentState.ROLLED_BACK;
  if (!isRollback && state !== DeploymentState.FAILED) return [];
  const warnings = stepsOf(view, id).flatMap((step) => {
    // In a stack that is left partly deployed, a service can roll back by itself.
    const service = isRollback ? undefined : liveService(view, step.objectId);
    const later = service !== undefined && isUpdateInProgress(service.updateStatus) ? rollbackWarnings(service) : [];
    const ended = updateWarnings({ before: step, after: isRollback ? step.specBefore : service?.spec });
    return [...ended, ...later].map((text) => labeled(text, stepTitle(step)));
  });
  return warnings.length <= WARNINGS_MAX
    ? warnings
    : [
        ...warnings.slice(0, WARNINGS_MAX),
        asWarning("list-truncated", 'more schedules change: see "tsswarm volume backups --schedules"'),
      ];
}
