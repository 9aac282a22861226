// The jobs that end a deployment's changes to files: a rollback undoes them, and a success moves what `--replace`
// displaced to the trash, as any outcome does for `--renew-anon-volumes`. A job outlasts its deployment, so that a node that
// was down still runs it.

import { compose, quoted } from "../../../../proto/model/note.ts";
import { StepState, hasEnded } from "../../../../proto/model/service/stack.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { lacksTrash } from "../../../mechanisms/trash/nodes.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { mountedVolumes } from "../../../mechanisms/volumes/backups/users.ts";
import { createJob, hasFailed, isFinished } from "../../../mechanisms/volumes/jobs.ts";
import { renewableCopies } from "../../../mechanisms/volumes/renewal.ts";
import { type Sent, isSameChange, sentBy, settledBy } from "../../../mechanisms/volumes/sent-files.ts";
import { isOnDownNode, liveService } from "../../../persistence/store/lookups.ts";
import { revisionIdOf } from "../write-service.ts";
import { type Turn, updateStep, write } from "./turn.ts";

/** Returns the jobs, which it creates for the copies that have none. */
export function settleFiles(turn: Turn, { undo }: { readonly undo: boolean }): readonly NormalizedVolumeJob[] {
  const { deployment, newId, tx } = turn;
  const { stack } = deployment;
  const changes = sentBy(tx, deployment).filter(({ change }) => undo || change.replaces);
  const jobsFor = (sent: Sent): readonly NormalizedVolumeJob[] =>
    tx.volumeJobs.byVolume(sent.volume).filter((job) => {
      const settled = settledBy(job);
      return settled !== undefined && isSameChange(settled, sent);
    });
  for (const sent of changes)
    for (const { nodeId } of currentCopies(tx, sent.volume)) {
      if (tx.nodes.get(nodeId) === undefined || jobsFor(sent).some((job) => job.nodeId === nodeId)) continue;
      const work = { $case: "settle", value: { stack, change: sent.change, undo } } as const;
      write(turn, () => createJob(tx, { id: newId(), ownerId: ownerOf(stack), volume: sent.volume, nodeId, work }));
    }
  return changes.flatMap(jobsFor);
}

/** Call it once the deployment can no longer be rolled back, or has been. */
export function settleRenewals(turn: Turn): void {
  const { deployment, newId, tx } = turn;
  const { id: renewalId, stack } = deployment;
  for (const step of turn.steps()) {
    const live = liveService(tx, step.objectId)?.spec.task;
    const written = tx.revisions.get(revisionIdOf(step))?.spec.task;
    const task = live ?? written;
    if (task === undefined || ![task, written].some((each) => each?.volumeRenewal === renewalId)) continue;
    const undo = task.volumeRenewal !== renewalId;
    const work = { $case: "settle", value: { stack, change: undefined, undo, renewalId } } as const;
    for (const { name: volume, nodeId } of renewableCopies(tx, task.container.mounts)) {
      const hasJob = tx.volumeJobs
        .byVolume(volume)
        .some((job) => job.nodeId === nodeId && job.work?.$case === "settle" && job.work.value.renewalId === renewalId);
      if (hasJob || tx.nodes.get(nodeId) === undefined || lacksTrash(tx, nodeId)) continue;
      // A service that shares the volume of a removed one may have yet to get its old data back.
      if (live === undefined && mountedVolumes(tx)(volume)) continue;
      write(turn, () => createJob(tx, { id: newId(), ownerId: ownerOf(stack), volume, nodeId, work }));
    }
  }
}

/** Whether the rollback need not wait for its jobs any longer. It fails the steps whose files could not be restored. */
export function haveUndone(turn: Turn, jobs: readonly NormalizedVolumeJob[]): boolean {
  if (!turn.isOverdue && !jobs.every((job) => isFinished(job) || isOnDownNode(turn.tx, job))) return false;
  for (const { status, volume } of jobs.filter(hasFailed)) {
    const step = turn.steps().find(({ sentFiles }) => sentFiles.some((sent) => sent.volume === volume));
    if (step !== undefined)
      updateStep(turn, step, { state: StepState.FAILED, message: compose("its files stay: ", quoted(status.error)) });
  }
  return true;
}

/** A running deployment tells by its finished jobs that it needs no new ones, so they stay until it has ended. */
export function removeSettled({ limit, tx }: Pick<Turn, "limit" | "tx">, stack: string): void {
  const jobs = tx.volumeJobs.byOwner(ownerOf(stack));
  if (jobs.length === 0 || !tx.deployments.byStack(stack).every(hasEnded)) return;
  for (const job of jobs)
    if (isFinished(job) || tx.nodes.get(job.nodeId) === undefined)
      write({ limit, tx }, () => tx.volumeJobs.remove(job.id));
}

function ownerOf(stack: string): string {
  return `stack ${stack}`;
}
