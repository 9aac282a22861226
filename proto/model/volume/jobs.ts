// The rules for volume jobs that managers and nodes share.

import type { MountedImage } from "../../gen/specs.ts";
import { sanitizeLine } from "../../base/sanitize.ts";
import { codeOnly } from "../../base/reason.ts";
import { reworded } from "../../base/warning.ts";
import {
  type RestoreTestCommand,
  type SnapshotRef,
  type VolumeJob,
  type VolumeJobStatus,
  VolumeJobStatus_State,
} from "../../gen/volume-jobs.ts";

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

/** The staged copy that the job needs on its node, or an empty string. */
export function stagedIdOf({ work }: Pick<VolumeJob, "work">): string {
  return work !== undefined && "stagedId" in work.value ? work.value.stagedId : "";
}

/** The most reports in one call. */
export const JOB_REPORTS_MAX = 100;
const TEXT_LENGTH_MAX = 1_000;
const WARNINGS_MAX = 10;
const SNAPSHOT_ID_LENGTH_MAX = 128;

/** Limits a node's status to what may be stored and printed. */
export function limitedStatus(status: VolumeJobStatus): VolumeJobStatus {
  const line = (text: string, max = TEXT_LENGTH_MAX): string =>
    sanitizeLine(text.slice(0, max)).slice(0, max).toWellFormed();
  const bytes = (count: number): number => (count > 0 ? Math.min(Math.round(count), Number.MAX_SAFE_INTEGER) : 0);
  return {
    ...status,
    error: line(status.error),
    why: codeOnly(status.why),
    ...(status.repositoryTrouble !== undefined && { repositoryTrouble: line(status.repositoryTrouble) }),
    doneBytes: bytes(status.doneBytes),
    totalBytes: bytes(status.totalBytes),
    snapshotId: line(status.snapshotId, SNAPSHOT_ID_LENGTH_MAX),
    warnings: status.warnings.slice(0, WARNINGS_MAX).map((warning) => reworded(warning, line)),
  };
}

/** The snapshot that the job restores a volume from. */
export function snapshotOf({ work }: Pick<VolumeJob, "work">): SnapshotRef | undefined {
  const data = work?.$case === "restore" ? work.value.source?.data : undefined;
  return data?.$case === "snapshot" ? data.value : undefined;
}

/** The project files that the job replaces a volume with. */
export function seedOf({ work }: Pick<VolumeJob, "work">): MountedImage | undefined {
  return work?.$case === "restore" ? work.value.seed : undefined;
}

/** The commands that the job runs in containers of their own. */
export function commandsOf({ work }: Pick<VolumeJob, "work">): readonly RestoreTestCommand[] {
  if (work?.$case === "scrub") return work.value.commands;
  return work?.$case === "restoreTest" && work.value.command !== undefined ? [work.value.command] : [];
}
