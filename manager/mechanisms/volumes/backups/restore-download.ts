// The first phase of a volume restore, which lasts until the backup is downloaded and nothing uses the volume.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { VolumeJobStatus_State } from "../../../../proto/gen/volume-jobs.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import type { NormalizedVolumeJob, NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { whyWritersUnknown } from "../epochs/conflicts.ts";
import { followHighestEpoch } from "../epochs/follow.ts";
import { hasSucceeded, isFinished } from "../jobs.ts";
import { failureOf, jobDeadline } from "./jobs.ts";
import { isReserved, reservationFailure } from "./restore-reservations.ts";
import {
  type Replacement,
  type VolumeRestoreStep,
  groupOf,
  isHeldByDeployment,
  jobOf,
  tasksInTheWay,
  whyNotReplaceable,
} from "./restores.ts";

/** How long a node may take to report that it has begun the next download. */
const START_MS = 5 * 60_000;

export function checkDownload(
  tx: ReadTx,
  restore: NormalizedVolumeRestore,
  stalls: Stalls,
): VolumeRestoreStep | "ready" {
  if (isHeldByDeployment(tx, restore)) return Infinity;
  const own = checkOwn(tx, restore, stalls);
  if (typeof own === "object") return own;
  const group = groupOf(tx, restore);
  const failed = group.find(({ error }) => error !== "");
  if (failed !== undefined) return { error: `volume ${failed.volume} of the same task was not restored` };
  const isReady = group.every((each) => each.phase !== Phase.DOWNLOADING || checkOwn(tx, each, stalls) === "ready");
  return own === "ready" && !isReady ? Infinity : own;
}

function checkOwn(tx: ReadTx, restore: NormalizedVolumeRestore, stalls: Stalls): VolumeRestoreStep | "ready" {
  const { stop, volume } = restore;
  const job = jobOf(tx, restore, "restore");
  if (job === undefined) return { error: "it was interrupted: run it again" };
  const waiting = whyNotInstalling(tx, restore);
  const untilMs = deadlineOf(tx, job, stalls);
  const error = reservationFailure(tx, restore) ?? failureOf(tx, job, { isStalled: stalls.now >= untilMs });
  if (error !== undefined) return { error };
  if (!hasSucceeded(job)) return untilMs;
  const [task] = stop ? [] : tasksInTheWay(tx, restore);
  const refusal = task === undefined ? whyNotReplaceable(tx, restore) : `task ${taskName(task)} uses volume ${volume}`;
  if (refusal !== undefined) return { error: refusal };
  if (waiting === undefined) return "ready";
  const deadline = jobDeadline(job, stalls);
  return stalls.now < deadline ? deadline : { error: `it timed out because ${waiting}` };
}

/** A download that is done cannot stall, and one that waits for its turn is limited by those before it. */
function deadlineOf(tx: ReadTx, job: NormalizedVolumeJob, stalls: Stalls): UnixMs {
  const { PENDING, RUNNING } = VolumeJobStatus_State;
  if (hasSucceeded(job)) return Infinity;
  if (job.status.state !== PENDING) return jobDeadline(job, stalls);
  const downloads = tx.volumeJobs.byNode(job.nodeId).filter(({ work }) => work?.$case === "restore");
  if (downloads.some(({ status }) => status.state === RUNNING)) return Infinity;
  // A restore that has ended has no job.
  const restores = tx.volumeRestores.all().filter(({ nodeId }) => nodeId === job.nodeId);
  const changes = [...downloads.map(({ status }) => status.changedAtMs), ...restores.map(({ phaseAtMs }) => phaseAtMs)];
  return Math.max(jobDeadline(job, stalls), stalls.deadline({ fromMs: Math.max(...changes), limitMs: START_MS }));
}

/** What a downloaded restore still waits for. */
export function whyNotInstalling(tx: ReadTx, restore: NormalizedVolumeRestore): string | undefined {
  const [task] = tasksInTheWay(tx, restore);
  return whyHeldBack(tx, restore) ?? (task && `task ${taskName(task)} has yet to stop`);
}

/** What the restore would wait for even if its tasks had stopped. */
export function whyHeldBack(tx: ReadTx, restore: NormalizedVolumeRestore): string | undefined {
  const { volume } = restore;
  if (!isReserved(tx, restore)) return `a node has yet to confirm that no container uses volume ${volume}`;
  if (isBeingBackedUp(tx, restore)) return `volume ${volume} is being backed up`;
  // The homes are about to move to that copy. Only then does `tasksInTheWay` find the tasks that use it.
  if (followHighestEpoch(tx, volume).length > 0) return `a node has just reported a newer copy of volume ${volume}`;
  return whyWritersUnknown(tx);
}

/** A node does not replace a volume that a backup is reading. */
function isBeingBackedUp(tx: ReadTx, { nodeId, volume }: Replacement): boolean {
  return tx.volumeJobs
    .byVolume(volume)
    .some((job) => job.work?.$case === "backup" && job.nodeId === nodeId && !isFinished(job));
}
