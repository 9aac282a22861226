// Runs one round of a move's copy jobs. All rounds fill the same staged copies.

import { printDuration } from "../../../../proto/base/units.ts";
import { isReason } from "../../../../proto/base/reason.ts";
import { VolumeJobStatus_State } from "../../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { stagedIdOf } from "../../../../proto/model/volume/jobs.ts";
import { isBeforeCommit } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeJob, NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { createJob, hasFailed, hasSucceeded } from "../jobs.ts";
import { engineOf } from "./source.ts";
import { type MoveRun, type Step, failed, next } from "./step.ts";

/** How long a round may go without progress. Tasks are stopped during the final one. */
const STALL_MS = 600_000;
const FINAL_STALL_MS = 120_000;
/** The limit on the final round, even with progress. */
const FINAL_MAX_MS = 900_000;
/** The delays before further attempts. With those that a job makes itself, they outlast a daemon's restart. */
const RETRY_DELAYS_MS = [1_000, 4_000, 10_000];

/** Each volume has its own staged copy. The first one's ID is that of the move, which stored moves rely on. */
export function stagedIdFor({ id, volumes }: NormalizedVolumeMove, volume: string): string {
  const index = volumes.indexOf(volume);
  return index === 0 ? id : `${id}-${index}`;
}

/** A move that 0.3.0 stored gives all volumes the same staged copy, which must never be used. */
export function whyMixedUp(tx: WriteTx, move: NormalizedVolumeMove): string | undefined {
  if (move.volumes.length === 1) return undefined;
  const isShared = tx.volumeJobs.byOwner(move.id).some((job) => stagedIdOf(job) !== stagedIdFor(move, job.volume));
  return isShared
    ? "a manager older than 0.4.0 began to copy them into one directory: start the move again"
    : undefined;
}

/** Returns the move with a new job for each volume. Its phase says whether they are final. */
export function withNewRound(tx: WriteTx, move: NormalizedVolumeMove, newId: NewId): NormalizedVolumeMove {
  return { ...move, retries: 0, jobIds: move.volumes.map((_, index) => startJob(tx, move, { index, id: newId() })) };
}

/** Returns undefined once all jobs have succeeded. */
export function awaitRound(tx: WriteTx, move: NormalizedVolumeMove, run: MoveRun): Step | undefined {
  const { newId, now, stalls } = run;
  const jobs = move.jobIds.flatMap((id) => tx.volumeJobs.get(id) ?? []);
  if (jobs.length !== move.volumes.length) return failed("its copy job was removed");
  if (jobs.every(hasSucceeded)) return undefined;
  const isFinal = move.phase === VolumeMove_Phase.FINISHING;
  const stallMs = isFinal ? FINAL_STALL_MS : STALL_MS;
  const stalledAt = Math.max(
    ...jobs.map(({ status }) => stalls.deadline({ fromMs: status.changedAtMs, limitMs: stallMs })),
  );
  const endsAt = isFinal ? stalls.deadline({ fromMs: move.phaseAtMs, limitMs: FINAL_MAX_MS }) : Infinity;
  const check = `check the connection between ${move.sourceHostname} and ${move.targetHostname}`;
  if (now >= stalledAt) return failed(`the copy made no progress for ${printDuration(stallMs)}: ${check}`, true);
  if (now >= endsAt)
    return failed(
      `the final copy took longer than ${printDuration(FINAL_MAX_MS)}: try again when less is being written`,
    );
  const broken = jobs.filter(hasFailed);
  const [first] = broken;
  if (first === undefined) return { kind: "next", move, wakeAt: Math.min(stalledAt, endsAt) };
  const delayMs = RETRY_DELAYS_MS[move.retries];
  const fatal = delayMs === undefined ? first : broken.find(wouldFailAgain);
  if (fatal !== undefined) return failed(`cannot copy volume ${fatal.volume}: ${fatal.status.error}`, true);
  const retryAt = stalls.deadline({ fromMs: first.status.changedAtMs, limitMs: delayMs ?? 0 });
  if (now < retryAt) return { kind: "next", move, wakeAt: retryAt };
  const jobIds = jobs.map((job, index) => (hasFailed(job) ? startJob(tx, move, { index, id: newId() }) : job.id));
  return next({ ...move, jobIds, retries: move.retries + 1 });
}

function wouldFailAgain({ status }: NormalizedVolumeJob): boolean {
  return isReason(status.why, "no-space", "volume-in-use");
}

/** Returns the move's jobs that are no longer needed. The target deletes a staged copy as soon as no job names it. */
export function spentJobsOf(tx: ReadTx, move: NormalizedVolumeMove): readonly NormalizedVolumeJob[] {
  return tx.volumeJobs.byOwner(move.id).filter(({ id, nodeId, volume }) => {
    if (!isBeforeCommit(move)) {
      const copy = tx.volumes.get(copyId({ name: volume, nodeId }));
      return (
        copy?.activation?.stagedId !== stagedIdFor(move, volume) ||
        !awaitsActivation(copy) ||
        tx.nodes.get(nodeId) === undefined
      );
    }
    const current = tx.volumeJobs.get(move.jobIds[move.volumes.indexOf(volume)] ?? "");
    if (current?.nodeId !== nodeId) return true;
    return id !== current.id && current.status.state !== VolumeJobStatus_State.PENDING;
  });
}

function startJob(
  tx: WriteTx,
  move: NormalizedVolumeMove,
  { id, index }: { readonly id: string; readonly index: number },
): string {
  const volume = move.volumes[index] ?? "";
  const copy = tx.volumes.get(copyId({ name: volume, nodeId: move.sourceNodeId }));
  const value = {
    stagedId: stagedIdFor(move, volume),
    epoch: move.epochs[index] ?? 0,
    final: move.phase === VolumeMove_Phase.FINISHING,
    sized: copy !== undefined && engineOf(copy) === "btrfs",
  };
  const nodes = { nodeId: move.targetNodeId, peerNodeId: move.sourceNodeId };
  return createJob(tx, { id, volume, ownerId: move.id, ...nodes, work: { $case: "copy", value } }).id;
}
