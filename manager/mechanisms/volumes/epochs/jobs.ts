// Builds and finds the jobs that write a copy's epoch to its node's disk. Their owner is the copy's record.

import { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import type { VolumeActivation } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { type NormalizedVolumeJob, normalizeVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

const FNV_OFFSET = 0xcbf29ce484222325n;
const FNV_PRIME = 0x100000001b3n;

export function epochJobsOf(tx: ReadTx, { id }: Pick<NormalizedVolumeCopy, "id">): readonly NormalizedVolumeJob[] {
  return tx.volumeJobs.byOwner(id).filter(isEpochJob);
}

export function isEpochJob({ work }: VolumeJob): boolean {
  return work?.$case === "activate" || work?.$case === "retire";
}

/** A job that the copy's node does for it. */
export function jobFor(
  { id: ownerId, name, nodeId }: Pick<NormalizedVolumeCopy, "id" | "name" | "nodeId">,
  fields: Pick<VolumeJob, "id" | "work"> & Partial<VolumeJob>,
): NormalizedVolumeJob {
  return normalizeVolumeJob({ ...VolumeJob.create({ volume: name, nodeId, ownerId }), ...fields });
}

/** The first attempt. Its ID is derived from the copy and the epoch, so callers need no source of IDs. */
export function activateJob(copy: NormalizedVolumeCopy, activation: VolumeActivation): NormalizedVolumeJob {
  let hash = FNV_OFFSET;
  for (const char of copy.id) hash = BigInt.asUintN(64, (hash ^ BigInt(char.charCodeAt(0))) * FNV_PRIME);
  const id = `${hash.toString(36).padStart(13, "0")}${activation.epoch.toString(36).padStart(12, "0")}`;
  return jobFor(copy, { id, work: { $case: "activate", value: activation } });
}

/** Why the latest attempt to activate the copy failed, or empty. */
export function activationErrorOf(tx: ReadTx, copy: NormalizedVolumeCopy): string {
  return epochJobsOf(tx, copy).find(({ work }) => work?.$case === "activate")?.status.error ?? "";
}
