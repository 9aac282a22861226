// The `series` tag of a backup: "OWNER.ORIGIN.SCHEDULE.SCHEDULE...". Nodes copy it without reading it. A 0.3.0 leader
// writes only OWNER, and removes no backup that has more.

import type { ListedBackup } from "../../../proto/gen/backup-control.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { BackupState } from "../../../proto/gen/backups.ts";
import { isMadeFrom } from "../origin.ts";

/** Nodes truncate a longer tag. */
const TAG_CHARS_MAX = 255;

export interface SeriesTag {
  /** `BackupRepository.series` of the destination that made the backup. */
  readonly owner: string;
  /** Empty for a legacy backup, which 0.3.0 made. */
  readonly origin: string;
  /** Empty for a manual or legacy backup. */
  readonly scheduleIds: readonly string[];
}

export function parseSeriesTag(tag: string): SeriesTag {
  const [owner = "", origin = "", ...scheduleIds] = tag.split(".");
  return { owner, origin, scheduleIds };
}

/** A backup for more schedules than the tag can hold names none, so it is kept like a manual one. */
export function printSeriesTag({ origin, owner, scheduleIds }: SeriesTag): string {
  const tag = [owner, origin, ...scheduleIds].join(".");
  return tag.length <= TAG_CHARS_MAX ? tag : `${owner}.${origin}`;
}

/** Returns the repository with the tag for the state's backup in progress. */
export function repositoryForRun(repository: BackupRepository, state: BackupState | undefined): BackupRepository {
  if (state?.run === undefined) return repository;
  return { ...repository, series: printSeriesTag({ ...state.run, owner: repository.series }) };
}

/** Whether the backup, legacy or not, holds the data with this origin. */
export function isOfOrigin(
  origin: string,
  backup: { readonly series: string; readonly node: string; readonly createdAtMs: number },
): boolean {
  const tagged = parseSeriesTag(backup.series).origin;
  return tagged === "" ? isMadeFrom(origin, backup) : tagged === origin;
}

export function listedSeries(
  tag: string,
  repository: BackupRepository,
): Pick<ListedBackup, "isManual" | "isOwn" | "series"> {
  const { origin, owner, scheduleIds } = parseSeriesTag(tag);
  return { series: origin, isOwn: owner === repository.series, isManual: origin !== "" && scheduleIds.length === 0 };
}
