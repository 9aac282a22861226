// The rules for volume jobs that managers and nodes share.

import { type VolumeJob, VolumeJobStatus_State } from "../../gen/volume-jobs.ts";

/** The programs that copy volumes, named as in `VolumeSupport`. */
export type VolumeEngine = "btrfs" | "restic" | "rsync";

/** The Debian package of each. */
export const ENGINE_PACKAGES: Readonly<Record<VolumeEngine, string>> = {
  btrfs: "btrfs-progs",
  restic: "restic",
  rsync: "rsync",
};

type HasStatus = Pick<VolumeJob, "status">;

export function hasSucceeded({ status }: HasStatus): boolean {
  return status?.state === VolumeJobStatus_State.SUCCEEDED;
}

export function hasFailed({ status }: HasStatus): boolean {
  return status?.state === VolumeJobStatus_State.FAILED;
}

export function isFinished(job: HasStatus): boolean {
  return hasSucceeded(job) || hasFailed(job);
}
