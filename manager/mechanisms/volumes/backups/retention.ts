// Chooses the backups that retention removes, and those among them that go to the trash first. Pure.
// Invariant: a backup expires only if it holds the volume's current data, and every schedule that it was made for still
// exists, has been on record since before it, and has enough newer backups of its own.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { BackupRepository, BackupSchedule } from "../../../../proto/gen/backup-specs.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import { zoneOffset } from "../../../../proto/model/service/cron-next.ts";
import {
  KEEP_RULES,
  type KeepRule,
  effectiveRetention,
  schedulesIn,
} from "../../../../proto/model/volume/backup-schedule.ts";
import type { StoredBackup } from "../../../../proto/model/volume/repository.ts";
import { isOfOrigin, ownerOf, parseSeriesTag } from "./series.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** Weeks start on Monday, and day 0 was a Thursday. */
const DAYS_SINCE_MONDAY = 3;
/** A backup is dated by its node's clock, and a change of its schedule by the leader's. */
const CLOCK_SKEW_MS = 60_000;
/** A volume that is this many times smaller than in an earlier backup may have been emptied by mistake. */
const SHRINK_FACTOR = 2;

const PERIOD_OF: Readonly<Record<KeepRule, (backup: StoredBackup, localMs: number) => number | string>> = {
  last: ({ id }) => id,
  // The hour that repeats when daylight saving ends counts twice.
  hourly: ({ createdAtMs }, localMs) => createdAtMs - (localMs % HOUR_MS),
  daily: (_backup, localMs) => Math.floor(localMs / DAY_MS),
  weekly: (_backup, localMs) => Math.floor((localMs / DAY_MS + DAYS_SINCE_MONDAY) / 7),
  monthly: (_backup, localMs) => new Date(localMs).toISOString().slice(0, 7),
  yearly: (_backup, localMs) => new Date(localMs).getUTCFullYear(),
};

export interface RetentionScope {
  readonly state: BackupState;
  readonly repository: Pick<BackupRepository, "series">;
  readonly nowMs: UnixMs;
}

/** `backups` are newest first. Those from the future are left out, because they would displace every later one. */
export function expiredBackups(backups: readonly StoredBackup[], scope: RetentionScope): readonly StoredBackup[] {
  const { nowMs, repository, state } = scope;
  const own = backups
    .filter((each) => each.volume === state.volume && each.createdAtMs < nowMs + HOUR_MS)
    .filter((each) => parseSeriesTag(each.series).owner === ownerOf(repository) && isOfOrigin(state.origin, each));
  const series = own.filter(({ stack }) => stack === own[0]?.stack);
  // The rules are applied both to all backups and to the good ones alone, and what either keeps is kept. So an empty or
  // damaged backup never displaces a good one.
  const good = series.filter(({ entries, isDamaged }) => entries > 0 && isDamaged !== true);
  const schedules = schedulesIn(state);
  const kept = new Set(
    (good.length === series.length ? [good] : [good, series]).flatMap((group) =>
      schedules.flatMap(({ id, schedule }) => keptFor(group, schedule, id)),
    ),
  );
  return series.filter((backup) => {
    const ids = parseSeriesTag(backup.series).scheduleIds;
    const counting = schedules.filter(({ sinceMs = 0 }) => backup.createdAtMs >= sinceMs);
    return !kept.has(backup) && ids.length > 0 && ids.every((id) => counting.some((each) => each.id === id));
  });
}

/**
 * Whether a command, and not only the passing of time, may have made the backup expire: it was made under a longer
 * retention, or it has much more data than the newest one, which displaces it.
 */
export function expiresEarly(
  backup: StoredBackup,
  { newest, state }: { readonly newest: StoredBackup; readonly state: Pick<BackupState, "shortenedAtMs"> },
): boolean {
  const { shortenedAtMs = -Infinity } = state;
  const hasShrunk = (["entries", "sizeBytes"] as const).some((key) => backup[key] > SHRINK_FACTOR * newest[key]);
  return hasShrunk || backup.createdAtMs < shortenedAtMs + CLOCK_SKEW_MS;
}

function keptFor(backups: readonly StoredBackup[], schedule: BackupSchedule, id: string): readonly StoredBackup[] {
  const own = backups.filter((each) => parseSeriesTag(each.series).scheduleIds.includes(id));
  return keptBy(own, schedule);
}

/** The rules of `restic forget`, in the schedule's time zone. */
function keptBy(backups: readonly StoredBackup[], { keep, timeZone = "" }: BackupSchedule): readonly StoredBackup[] {
  const counts = effectiveRetention(keep);
  if (counts === undefined) return backups;
  const offset = zoneOffset(timeZone);
  return KEEP_RULES.filter((rule) => counts[rule] > 0).flatMap((rule) => {
    const periods = Map.groupBy(backups, (each) => PERIOD_OF[rule](each, each.createdAtMs + offset(each.createdAtMs)));
    return [...periods.values()].slice(0, counts[rule]).flatMap(([newest]) => newest ?? []);
  });
}
