// Completes the volume jobs of simulated moves and failovers, as their nodes would if nothing failed.

import { type VolumeJob, VolumeJobStatus_State } from "../../proto/gen/volume-jobs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../proto/gen/volumes.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import { isFinished } from "../../proto/model/volume/jobs.ts";
import type { WriteTx } from "../store/tx.ts";
import { storeReports } from "../volumes/reports.ts";

/** Returns true if any job finished. */
export function finishVolumeJobs(tx: WriteTx, isSilent?: (nodeId: string) => boolean): boolean {
  const isFailover = ({ work }: VolumeJob): boolean => work?.$case === "activate" && work.value.awaitsLease === true;
  if (tx.volumeMoves.count() === 0 && !tx.volumeJobs.all().some(isFailover)) return false;
  const responds = (nodeId: string): boolean => isSilent?.(nodeId) !== true;
  const moves = tx.volumeMoves.all().filter((move) => responds(move.sourceNodeId) && responds(move.targetNodeId));
  const ofMoves = new Set(moves.flatMap(({ jobIds }) => jobIds));
  const jobs = tx.volumeJobs
    .all()
    .filter(
      (job) => !isFinished(job) && responds(job.nodeId) && (ofMoves.has(job.id) || job.work?.$case === "activate"),
    )
    .slice(0, DEFAULTS.transactionChangesMax / 4);
  for (const job of jobs) {
    const status = { ...job.status, state: VolumeJobStatus_State.SUCCEEDED, changedAtMs: tx.atMs };
    tx.volumeJobs.update({ ...job, status });
    if (job.work?.$case !== "activate") continue;
    const { epoch, lineage } = job.work.value;
    const disk = VolumeDisk.create({ state: VolumeDisk_State.ACTIVE, lineage, epoch });
    storeReports(tx, job.nodeId, [
      { name: job.volume, removed: false, present: true, hasData: true, shared: false, disk },
    ]);
  }
  return jobs.length > 0;
}
