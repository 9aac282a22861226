// Takes a deployment's DataFill through its phases. All state is in the store, so a new leader continues it.
// Invariant: the phase is INSTALLING only once every copy is complete and every scrub has succeeded.

import { isReason } from "../../../../proto/base/reason.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import { VolumeRestore_Phase } from "../../../../proto/gen/backups.ts";
import { type DataFill, DataFill_Phase as Phase } from "../../../../proto/gen/data-fills.ts";
import { type Note, compose, quoted } from "../../../../proto/model/note.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { failureOf, jobDeadline } from "../../../mechanisms/volumes/backups/jobs.ts";
import { isRestoringVolume, jobOf } from "../../../mechanisms/volumes/backups/restores.ts";
import { hasFailed, hasSucceeded } from "../../../mechanisms/volumes/jobs.ts";
import { failedDeployment, withDeploymentState } from "../deployments.ts";
import { type Turn, attempt, updateDeployment, write } from "../rollout/turn.ts";
import { beginCopies, beginScrubs, beginSnapshots, discard, ownJobs, restoresOf } from "./jobs.ts";

const RETRIES_MAX = 3;

/** Whether the rest of the deployment must wait. Call it in every state, because it also ends the fill's work. */
export function awaitsFill(turn: Turn): boolean {
  const { deployment, tx } = turn;
  const { fill, hasDefaultTimeout, state, timeoutMs } = deployment;
  if (fill === undefined || fill.phase === Phase.DONE || state === DeploymentState.STORING) return false;
  if (state !== DeploymentState.DEPLOYING) {
    write(turn, () => discard(turn, fill.volumes));
    // A rollback must not end while a copy may still replace a volume.
    const isInstalling = restoresOf(tx, fill.volumes).some(isRestoringVolume);
    return isInstalling && state === DeploymentState.ROLLING_BACK && !turn.isOverdue;
  }
  // Without the user's timeout, only the jobs' stall limits apply, because the size of the data is unknown.
  if (turn.isOverdue && hasDefaultTimeout !== true)
    fail(turn, fill, compose(`not done after ${printDuration(timeoutMs)}`));
  else advance(turn, fill);
  return true;
}

function advance(turn: Turn, fill: DataFill): void {
  const { phase, volumes } = fill;
  const needed = volumes.filter(({ isScratch }) => !isScratch || phase < Phase.INSTALLING);
  const lost = phase < Phase.COPYING ? undefined : endedRestore(turn, needed);
  if (lost === undefined) PHASES[phase](turn, fill);
  else fail(turn, fill, lost);
}

/** Each enters the next phase once its own work is done. */
const PHASES: Readonly<Record<Phase, (turn: Turn, fill: DataFill) => void>> = {
  [Phase.PLANNED]: (turn, fill) =>
    enter(turn, fill, () => ({ phase: Phase.SNAPSHOTTING, volumes: beginSnapshots(turn, fill) })),
  [Phase.SNAPSHOTTING]: (turn, fill) => {
    if (!haveSucceeded(turn, fill, ownJobs(turn))) return;
    enter(turn, fill, () => {
      discard(turn, []);
      return { phase: Phase.COPYING, volumes: beginCopies(turn, fill) };
    });
  },
  [Phase.COPYING]: (turn, fill) => {
    const jobs = restoresOf(turn.tx, fill.volumes).flatMap((restore) => jobOf(turn.tx, restore, "restore") ?? []);
    if (!haveSucceeded(turn, fill, jobs)) return;
    enter(turn, fill, () => {
      beginScrubs(turn, fill);
      return { phase: Phase.SCRUBBING };
    });
  },
  [Phase.SCRUBBING]: (turn, fill) => {
    const { retries, volumes } = fill;
    const jobs = ownJobs(turn);
    const repeats = retries < RETRIES_MAX && jobs.some(({ status }) => isReason(status.why, "scrub-interrupted"));
    if (!repeats && !haveSucceeded(turn, fill, jobs)) return;
    enter(turn, fill, () => {
      discard(turn, repeats ? volumes : volumes.filter(({ isScratch }) => isScratch));
      return repeats ? { phase: Phase.PLANNED, retries: retries + 1 } : { phase: Phase.INSTALLING };
    });
  },
  [Phase.INSTALLING]: (turn, fill) => {
    const { deployment, now, tx } = turn;
    if (restoresOf(tx, fill.volumes).some(isRestoringVolume)) return;
    const timed = deployment.hasDefaultTimeout ? withDeploymentState(deployment, deployment.state, now) : deployment;
    updateDeployment(turn, { ...timed, fill: { ...fill, phase: Phase.DONE } });
  },
  [Phase.DONE]: () => undefined,
};

/** Stores what `begin` returns together with its writes, or fails the deployment if it throws a SwarmError. */
function enter(turn: Turn, fill: DataFill, begin: () => Partial<DataFill>): void {
  const { deployment, tx } = turn;
  const reason = attempt(turn, () => tx.deployments.update({ ...deployment, fill: { ...fill, ...begin() } }));
  if (reason !== undefined) fail(turn, fill, reason);
}

/** Says why a copy will not be installed, such as because a user has cancelled its restore. */
function endedRestore({ tx }: Turn, volumes: DataFill["volumes"]): Note | undefined {
  for (const { name, stagedId } of volumes) {
    const restore = tx.volumeRestores.get(stagedId);
    if (restore === undefined || restore.phase === VolumeRestore_Phase.FAILED)
      return compose(`volume ${name}: `, quoted(restore?.error ?? "it was interrupted"));
  }
  return undefined;
}

/** Fails the deployment if one of the jobs never will. */
function haveSucceeded(turn: Turn, fill: DataFill, jobs: readonly NormalizedVolumeJob[]): boolean {
  const { stalls, tx } = turn;
  // A job that waits for its turn reports nothing, so the progress of any counts for all.
  const isStalled = jobs.every((job) => stalls.now >= jobDeadline(job, stalls));
  for (const job of jobs.filter((each) => !hasSucceeded(each))) {
    const error = failureOf(tx, job, { isStalled });
    if (error === undefined) continue;
    const what = job.work?.$case === "scrub" ? "the scrub failed" : `the copy for volume ${job.volume} failed`;
    const isPrivate = hasFailed(job) && fill.scrubs.length > 0;
    const hint = isReason(job.status.why, "no-space")
      ? ", because the volume's size or its node's disk is too small"
      : "";
    const note = isPrivate
      ? compose(`${what}${hint}; only admins and the deployers of stack ${fill.stack} see its output`)
      : compose(`${what}: `, quoted(error));
    fail(turn, { ...fill, privateError: isPrivate ? error : "" }, note);
    return false;
  }
  return jobs.every(hasSucceeded);
}

function fail(turn: Turn, fill: DataFill, reason: Note): void {
  const { deployment, now } = turn;
  // No step has started, so even with --no-rollback there is nothing to leave as it is.
  const failing = { ...deployment, fill, noRollback: false };
  updateDeployment(turn, failedDeployment(failing, compose(`data from ${fill.stack}: `, reason), now));
}
