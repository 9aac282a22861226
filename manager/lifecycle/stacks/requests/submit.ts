// Stores a planned deployment for the leader's pass. One that needs several transactions is STORING until its last step
// is written. If it never completes, it has changed nothing, does not block the next, and is deleted.

import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { Deployment } from "../../../../proto/gen/stacks.ts";
import { DeploymentState, type NormalizedDeployment, withMeta } from "../../../../proto/model/service/stack.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { withDeploymentState, newestDeployment } from "../deployments.ts";
import type { DraftStep } from "../plan/draft.ts";

type Accept = ((tx: WriteTx) => void) | undefined;

const OBJECTS_AT_ONCE = 100;
/** Timeout between two of its transactions. */
const STORING_MS = 60_000;

/** Creates a deployment numbered after the stack's newest. */
export function nextDeployment(
  view: ReadTx,
  info: Partial<Deployment> & { readonly stack: string },
): NormalizedDeployment {
  return withMeta(Deployment.create({ ...info, number: (newestDeployment(view, info.stack)?.number ?? 0) + 1 }));
}

/**
 * `begin` runs in the first transaction, and `accept` in the last, before the deployment counts. Throws
 * FailedPrecondition if another deployment of the stack intervenes.
 */
export async function submitDeployment(
  store: Store,
  begin: (tx: WriteTx) => { readonly deployment: NormalizedDeployment; readonly steps: readonly DraftStep[] },
  accept?: Accept,
): Promise<void> {
  const first = await store.update((tx) => {
    const { deployment, steps } = begin(tx);
    if ((newestDeployment(tx, deployment.stack)?.number ?? 0) >= deployment.number) throw overtaken(deployment);
    tx.deployments.create(deployment);
    return { deployment, rest: writeSome(tx, { deployment, accept, atLeast: 0 }, steps) };
  });
  const { deployment } = first;
  let { rest } = first;
  const goOn = (tx: WriteTx): readonly DraftStep[] => {
    const newest = newestDeployment(tx, deployment.stack);
    if (newest?.id !== deployment.id || newest.deadlineAtMs <= tx.atMs) throw overtaken(deployment);
    return writeSome(tx, { deployment, accept, atLeast: 1 }, rest);
  };
  while (rest.length > 0) rest = await store.update(goOn);
}

/** Returns the steps that do not fit. The stack's files may leave no room for any in the first transaction. */
function writeSome(
  tx: WriteTx,
  {
    accept,
    atLeast,
    deployment,
  }: { readonly atLeast: number; readonly deployment: NormalizedDeployment; readonly accept: Accept },
  steps: readonly DraftStep[],
): readonly DraftStep[] {
  let count = 0;
  for (const { step, content } of steps) {
    if (count >= atLeast && !tx.fits(OBJECTS_AT_ONCE, content === undefined ? [step] : [step, content])) break;
    tx.deploymentSteps.create(step);
    if (content !== undefined) tx.fileVersions.create(content);
    count += 1;
  }
  if (count === steps.length) accept?.(tx);
  const state = deployment.isRemoval ? DeploymentState.REMOVING : DeploymentState.DEPLOYING;
  const storing = { ...deployment, deadlineAtMs: tx.atMs + STORING_MS };
  tx.deployments.update(count < steps.length ? storing : withDeploymentState(deployment, state, tx.atMs));
  return steps.slice(count);
}

function overtaken({ stack }: NormalizedDeployment): SwarmError {
  return preconditionError(
    `another deploy or removal of stack ${stack} began at the same time, and this one changed nothing: see "stack wait ${stack}"`,
  );
}
