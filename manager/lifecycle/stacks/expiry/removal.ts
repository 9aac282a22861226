// Removes an expired stack: its objects as `stack rm` does, then its data. The removal stays in progress, and so keeps
// deploys out, until the nodes that are up have finished.

import { shortList } from "../../../../proto/base/text.ts";
import { compose } from "../../../../proto/model/note.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { ExpiryState, type NormalizedExpiry } from "../../../../proto/model/service/expiry.ts";
import { Action, DeploymentState, StepState, hasEnded } from "../../../../proto/model/service/stack.ts";
import { newStep, newestDeployment, withDeploymentState, withFailure } from "../deployments.ts";
import { membersOf } from "../../services/ownership/stack-members.ts";
import { nextDeployment } from "../requests/submit.ts";
import { removeVariables } from "../variables/record.ts";
import { stackCopies } from "../volumes.ts";
import { isOnDownNode } from "../../../persistence/store/lookups.ts";
import { isFinished } from "../../../mechanisms/volumes/jobs.ts";
import { finish, hasStopped } from "../rollout/remove.ts";
import { type Turn, beginTurn, updateDeployment, write } from "../rollout/turn.ts";
import { awaitsVolumeWork, markVolumes, removeImages } from "./contents.ts";
import { trashExpired, trashExpiredVariables } from "../trash/expired.ts";

export type ExpiryRun = Pick<Turn, "limit" | "newId" | "now" | "stalls" | "tx">;

/** After this, the nodes continue in the background. */
const DELETION_MS = 120_000;
const NAMES_MAX = 5;

export function advanceExpired(run: ExpiryRun, expiry: NormalizedExpiry): void {
  const { now, tx } = run;
  const { author, id, stack } = expiry;
  const deployment = newestDeployment(tx, stack);
  if (deployment === undefined || hasEnded(deployment)) {
    const removal = nextDeployment(tx, { id: run.newId(), requestId: id, stack, author, isRemoval: true });
    trashExpired(run, expiry);
    write(run, () => tx.deployments.create(withDeploymentState(removal, DeploymentState.STORING, now)));
    return;
  }
  const turn = beginTurn(tx, deployment, run);
  if (deployment.state === DeploymentState.STORING) {
    if (deployment.requestId === id) storeSteps(turn);
  } else if (turn.steps().some(({ state }) => state === StepState.WAITING)) return;
  else if (expiry.state === ExpiryState.DELETING) finishDeletion(turn, expiry);
  else if (turn.isOverdue || (turn.steps().every((step) => hasStopped(tx, step)) && !awaitsVolumeWork(tx, expiry))) {
    markVolumes(turn, expiry);
    removeImages(turn, expiry);
    write(run, () => tx.expirations.update({ ...expiry, state: ExpiryState.DELETING }));
  }
}

function storeSteps(turn: Turn): void {
  const { deployment, now, tx } = turn;
  const stored = new Set(turn.steps().map(({ objectId }) => objectId));
  const members = membersOf(tx, deployment.stack).filter(({ objectId }) => !stored.has(objectId));
  for (const [index, member] of members.entries()) {
    const step = newStep(deployment.id, stored.size + index, { ...member, action: Action.REMOVE });
    write(turn, () => tx.deploymentSteps.create(step));
  }
  updateDeployment(turn, withDeploymentState(deployment, DeploymentState.REMOVING, now));
}

function finishDeletion(turn: Turn, { id, meta, stack }: NormalizedExpiry): void {
  const { now, stalls, tx } = turn;
  const copies = tx.volumes.all().filter((copy) => copy.stack === stack);
  const { down, kept, pending } = Object.groupBy(copies, (copy) => {
    if (copy.expiryId === undefined) return "kept";
    return isOnDownNode(tx, copy) ? "down" : "pending";
  });
  const hasJobs = tx.volumeJobs.byOwner(id).some((job) => !isFinished(job) && !isOnDownNode(tx, job));
  const deadline = stalls.deadline({ fromMs: meta.updatedAtMs, limitMs: DELETION_MS });
  if ((pending !== undefined || hasJobs) && now < deadline) return;
  const unlabeled = stackCopies(tx, { name: "", stack }).filter((copy) => copy.stack === undefined);
  const lines = [
    ...describe(pending, 'volumes that are not deleted yet (see "tsswarm events --filter type=volume_job --since 5m")'),
    ...describe(down, "volumes that are deleted when their nodes return"),
    ...describe(kept, "volumes that stay, because they are in use or not the stack's own"),
    ...describe(
      unlabeled,
      'volumes that stay, because their nodes have not reported their stack (use "volume rm --local" there)',
    ),
  ];
  const deployment = withFailure(turn.deployment, compose(lines.join("\n")));
  write(turn, () => {
    trashExpiredVariables(turn, stack);
    tx.expirations.remove(id);
    removeVariables(tx, stack);
    finish({ ...turn, deployment }, pending === undefined ? DeploymentState.COMPLETE : DeploymentState.FAILED);
  });
}

function describe(copies: readonly NormalizedVolumeCopy[] | undefined, what: string): readonly string[] {
  const names = copies?.map(({ hostname, name }) => `${name} on ${hostname}`).sort() ?? [];
  return names.length === 0 ? [] : [`${what}: ${shortList(names, NAMES_MAX)}`];
}
