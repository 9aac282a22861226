// Finds out what became of an aborted growth. A size check is a resize job that is too small to change anything: the
// node runs it once the aborted job has ended, and returns the volume's size. The growth is pending while it exists.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { hasFailed, isFinished } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { CAPACITY_BYTES_MIN } from "../../../../proto/model/volume/sized.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { DesiredJob } from "./desired-job.ts";

/** How long a cancellation waits for the node. */
export const CONFIRM_MS = 15_000;
/** A node before 0.4.0 does not return the size, so its volume report gets this long to arrive. */
const REPORT_MS = 10_000;

export function sizeCheckFor({ id: ownerId, name: volume, nodeId }: NormalizedVolumeCopy): DesiredJob {
  const work = { $case: "resize", value: { capacityBytes: CAPACITY_BYTES_MIN } } as const;
  return { ownerId, volume, nodeId, peerNodeId: "", work };
}

export function sizeCheckOf(tx: ReadTx, { id }: NormalizedVolumeCopy): NormalizedVolumeJob | undefined {
  return tx.volumeJobs.byOwner(id).find((job) => sizeOf(job) === CAPACITY_BYTES_MIN);
}

/** Whether the job can make, or has made, the volume larger than its node has reported. */
export function mayGrow(job: NormalizedVolumeJob, { disk }: NormalizedVolumeCopy): boolean {
  return sizeOf(job) > (disk?.capacityBytes ?? 0) && !hasFailed(job);
}

/** The job for which the copy's growth is pending. */
export function pendingGrowthOf(tx: ReadTx, home: NormalizedVolumeCopy): NormalizedVolumeJob | undefined {
  return tx.volumeJobs.byOwner(home.id).find((job) => mayGrow(job, home)) ?? sizeCheckOf(tx, home);
}

/** The time from which the home's record has the final size, or Infinity. */
export function checkedTimeOf(check: NormalizedVolumeJob, { disk, missing }: NormalizedVolumeCopy): UnixMs {
  const { changedAtMs, totalBytes } = check.status;
  if (!isFinished(check)) return Infinity;
  if (totalBytes === 0) return changedAtMs + REPORT_MS;
  return missing || totalBytes <= (disk?.capacityBytes ?? 0) ? changedAtMs : Infinity;
}

/** The size that a resize job requests, or 0 for any other job. */
export function sizeOf({ work }: VolumeJob): number {
  return work?.$case === "resize" ? work.value.capacityBytes : 0;
}
