// The `series` tag of a backup: "OWNER.ORIGIN.SCHEDULE.SCHEDULE...". Nodes copy it without reading it. The backups of
// 0.3.0 have only OWNER, and count as manual ones.

import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import type { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import { isMadeFrom } from "../origin.ts";

/** Nodes truncate a longer tag. */
const TAG_CHARS_MAX = 255;
/** Before the schedules, it marks a backup that only deployers started or scheduled, and so may remove. */
const BY_DEPLOYER = "d";

export interface SeriesTag {
  /** `BackupRepository.series` of the destination that made the backup, without its suffix. */
  readonly owner: string;
  /** Empty for a legacy backup, which 0.3.0 made. */
  readonly origin: string;
  /** Empty for a manual or legacy backup. */
  readonly scheduleIds: readonly string[];
}

export function parseSeriesTag(tag: string): SeriesTag {
  const [owner = "", origin = "", ...scheduleIds] = tag.split(".");
  return { owner: ownerOf({ series: owner }), origin, scheduleIds: scheduleIds.filter((id) => id !== BY_DEPLOYER) };
}

export function isByDeployer({ series }: { readonly series: string }): boolean {
  return series.split(".")[2] === BY_DEPLOYER;
}

/** Release 0.4.0 added suffixes, which stay in the tags of its backups. */
export function ownerOf({ series }: Pick<BackupRepository, "series">): string {
  return series.split("_")[0] ?? "";
}

/** A backup for more schedules than the tag can hold names none, so it is kept like a manual one. */
export function printSeriesTag({ origin, owner, scheduleIds }: SeriesTag): string {
  const tag = [owner, origin, ...scheduleIds].join(".");
  return tag.length <= TAG_CHARS_MAX ? tag : `${owner}.${origin}`;
}

/** Returns the repository with the tag for the state's backup in progress. */
export function repositoryForRun(repository: BackupRepository, state: BackupState | undefined): BackupRepository {
  if (state?.run === undefined) return repository;
  const { manual, run, schedules } = state;
  const causes =
    manual === undefined ? run.scheduleIds.map((id) => schedules.find((each) => each.id === id)) : [manual];
  const isDeployers = causes.length > 0 && causes.every((cause) => cause?.stack);
  const scheduleIds = isDeployers ? [BY_DEPLOYER, ...run.scheduleIds] : run.scheduleIds;
  return { ...repository, series: printSeriesTag({ ...run, scheduleIds, owner: ownerOf(repository) }) };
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
  return { series: origin, isOwn: owner === ownerOf(repository), isManual: scheduleIds.length === 0 };
}
