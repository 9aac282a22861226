// Completes the volume jobs of simulated moves, failovers, conversions and releases, as their nodes would if nothing failed.

import { type VolumeJob, VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { isFinished } from "../../../proto/model/volume/jobs.ts";
import { sizedOptions } from "../../../proto/model/volume/sized.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { isConvertJob } from "../../mechanisms/volumes/conversion/jobs.ts";
import { isExpireJob } from "../../mechanisms/volumes/failover/expiry.ts";
import { isTooFullToTakeOver } from "../../mechanisms/volumes/failover/full-disks.ts";
import { leasedCopies } from "../../mechanisms/volumes/failover/leases.ts";
import { storeReports } from "../../mechanisms/volumes/reports.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";

/** Returns true if any job finished. */
export function finishVolumeJobs(tx: WriteTx, isSilent?: (nodeId: string) => boolean): boolean {
  const isFailover = ({ work }: VolumeJob): boolean => work?.$case === "activate" && work.value.awaitsLease === true;
  const isSimulated = (job: NormalizedVolumeJob): boolean =>
    isConvertJob(job) || job.work?.$case === "snapshot" || hasLeaseExpired(tx, job);
  if (tx.volumeMoves.count() === 0 && !tx.volumeJobs.all().some((job) => isFailover(job) || isSimulated(job)))
    return false;
  const responds = (nodeId: string): boolean => isSilent?.(nodeId) !== true;
  const moves = tx.volumeMoves.all().filter((move) => responds(move.sourceNodeId) && responds(move.targetNodeId));
  // No lease is armed here, so these would wait for their timeout.
  const held = moves.filter(({ holdsTasks }) => holdsTasks === true);
  for (const move of held) tx.volumeMoves.update({ ...move, holdsTasks: undefined });
  const ofMoves = new Set(moves.flatMap(({ jobIds }) => jobIds));
  const jobs = tx.volumeJobs
    .all()
    .filter(
      (job) =>
        !isFinished(job) &&
        responds(job.nodeId) &&
        (ofMoves.has(job.id) || isSimulated(job) || job.work?.$case === "activate"),
    )
    .slice(0, DEFAULTS.transactionChangesMax / 4);
  for (const job of jobs) {
    const error = whyNoTakeOver(tx, job) ?? "";
    const state = error === "" ? VolumeJobStatus_State.SUCCEEDED : VolumeJobStatus_State.FAILED;
    const status = { ...job.status, state, error, changedAtMs: tx.atMs };
    tx.volumeJobs.update({ ...job, status });
    const disk = diskAfter(tx, job);
    if (disk === undefined) continue;
    storeReports(tx, job.nodeId, [
      { name: job.volume, removed: false, present: true, hasData: true, shared: false, disk },
    ]);
  }
  return jobs.length + held.length > 0;
}

function hasLeaseExpired(tx: WriteTx, job: VolumeJob): boolean {
  return isExpireJob(job) && (tx.volumes.get(job.ownerId)?.protection?.failoverAtMs ?? Infinity) <= tx.atMs;
}

/** A standby's disk stays full when its home fails. */
function whyNoTakeOver(tx: WriteTx, { nodeId, work }: VolumeJob): string | undefined {
  const lease = work?.$case === "expireLease" ? tx.volumeJobs.get(work.value.leaseId) : undefined;
  const standby = tx.nodes.get(nodeId);
  if (lease === undefined || standby === undefined) return undefined;
  return isTooFullToTakeOver(tx, leasedCopies(tx, lease), standby) ? "its disk is full" : undefined;
}

/** Returns undefined if the job leaves the node's copy as it is. */
function diskAfter(tx: WriteTx, { nodeId, volume, work }: VolumeJob): VolumeDisk | undefined {
  const copies = tx.volumes.byName(volume);
  if (work?.$case === "convert" && work.value.final) {
    const own = copies.find((copy) => copy.nodeId === nodeId)?.disk;
    return { ...VolumeDisk.create(), ...own, ...sizedOptions(work.value.options) };
  }
  if (work?.$case !== "activate") return undefined;
  const { epoch, lineage } = work.value;
  // Without its size, the new home would look like a plain volume that awaits its conversion.
  const capacityBytes = Math.max(0, ...copies.map(({ disk }) => disk?.capacityBytes ?? 0));
  return VolumeDisk.create({ state: VolumeDisk_State.ACTIVE, lineage, epoch, capacityBytes });
}
