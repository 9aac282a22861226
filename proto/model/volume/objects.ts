// The stored objects of volume moves, jobs and backups.

import type { BackupDestination, BackupState, VolumeRestore } from "../../gen/backups.ts";
import type { Meta } from "../../gen/objects.ts";
import type { RestoreTest } from "../../gen/restore-tests.ts";
import { type VolumeJob, VolumeJobStatus } from "../../gen/volume-jobs.ts";
import type { VolumeMove } from "../../gen/volume-moves.ts";
import { withMeta } from "../service/stack.ts";

export type NormalizedVolumeJob = VolumeJob & { readonly meta: Meta; readonly status: VolumeJobStatus };
export type NormalizedVolumeMove = VolumeMove & { readonly meta: Meta };
export type NormalizedBackupDestination = BackupDestination & { readonly meta: Meta };
export type NormalizedBackupState = BackupState & { readonly meta: Meta };
export type NormalizedRestoreTest = RestoreTest & { readonly meta: Meta };
export type NormalizedVolumeRestore = VolumeRestore & { readonly meta: Meta };

export function normalizeVolumeJob(job: VolumeJob): NormalizedVolumeJob {
  return { ...withMeta(job), status: job.status ?? VolumeJobStatus.create() };
}
