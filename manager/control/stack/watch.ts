// Streams a deployment's progress: its current state, then each change until it ends.

import { SwarmError } from "../../../proto/base/errors.ts";
import { type DeploymentProgress, DeploymentStep, type StackRequest } from "../../../proto/gen/stacks.ts";
import {
  type NormalizedStep,
  type NormalizedDeployment,
  hasEnded,
  withoutPayload,
} from "../../../proto/model/service/stack.ts";
import { childSignal } from "../../../proto/base/abort.ts";
import { batchesOf } from "../../../proto/rpc/pages.ts";
import type { Store } from "../../store/store.ts";
import type { ReadTx } from "../../store/tx.ts";
import { committedChanges } from "../streams/changes.ts";
import { deploymentOf, stepsOf } from "./deployments.ts";
import { undoneSchedules } from "./undone-schedules.ts";

export function findDeployment(view: ReadTx, request: StackRequest): NormalizedDeployment {
  const deployment = deploymentOf(view, request);
  if (deployment === undefined) throw new SwarmError("NotFound", `no recent deploy found for stack ${request.stack}`);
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
  const watching = childSignal(signal);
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
    watching.release();
  }
}

function* messages(
  view: ReadTx,
  changed: readonly NormalizedStep[],
  deployment: NormalizedDeployment | undefined,
): Generator<DeploymentProgress, void> {
  const brief = changed.map((step) => ({ ...withoutPayload(step), specBefore: undefined, backups: undefined }));
  for (const steps of batchesOf(brief, DeploymentStep)) yield { steps, deployment: undefined, warnings: [] };
  if (deployment !== undefined) yield { steps: [], deployment, warnings: undoneSchedules(view, deployment) };
}
