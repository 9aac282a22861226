// What checks of a repository have found, how it marks backups, and when the next check is due.

import type { UnixMs } from "../../base/clock.ts";
import type { BackupRepository, RepositoryDamage } from "../../gen/backup-specs.ts";
import type { BackupDestination, CheckSchedule } from "../../gen/backups.ts";
import { nextBackupAtMs } from "./backup-schedule.ts";
import type { StoredBackup } from "./repository.ts";

/** A list of this length may be incomplete, so no new backup is trusted. */
export const CORRUPT_PACKS_MAX = 200;
const DEFAULT_SCHEDULE: CheckSchedule = { cron: "30 4 * * 0", readPercent: 10, setAtMs: 0 };
const RECHECK_MS = 86_400_000;

/** The part of a backup's ID that is stored. */
export function damageMark(backupId: string): string {
  return backupId.slice(0, 12);
}

export function withMarks({ damage }: BackupRepository, backups: readonly StoredBackup[]): StoredBackup[] {
  const marks = new Set(damage?.backupIds);
  return backups.map((backup) => (marks.has(damageMark(backup.id)) ? { ...backup, isDamaged: true } : backup));
}

export function packPath(id: string): string {
  return `data/${id.slice(0, 2)}/${id}`;
}

export function damageText({ backupIds: { length }, summary }: RepositoryDamage): string {
  return `the repository is damaged: ${summary}${length === 0 ? "" : `, which affects ${length} of its backups`}`;
}

/** Empty unless the destination is damaged, or its latest check did not finish. */
export function checkErrorOf({ checkError = "", repository }: BackupDestination): string {
  const damage = repository?.damage === undefined ? [] : [damageText(repository.damage)];
  return [...damage, ...(checkError === "" ? [] : [`the check failed: ${checkError}`])].join("; ");
}

export function checkScheduleOf({ checkSchedule }: Pick<BackupDestination, "checkSchedule">): CheckSchedule {
  return checkSchedule ?? DEFAULT_SCHEDULE;
}

/** Infinity without a schedule. Trouble is checked daily, because a new backup can store lost data again. */
export function nextCheckAtMs(destination: BackupDestination, lastAtMs: UnixMs): UnixMs {
  const { cron, setAtMs } = checkScheduleOf(destination);
  const afterMs = Math.max(lastAtMs, setAtMs);
  if (cron === "") return Infinity;
  return Math.min(
    nextBackupAtMs({ cron }, afterMs),
    checkErrorOf(destination) === "" ? Infinity : afterMs + RECHECK_MS,
  );
}
