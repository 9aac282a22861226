// Chooses the backups that a retention rule removes, by the rules of `restic forget` in UTC. restic's own filters cannot
// select backups that lack a tag, and would take the exclusive lock even when there is nothing to remove.

import type { BackupRetention } from "../../../proto/gen/backup-specs.ts";
import { KEEP_RULES, type KeepRule } from "../../../proto/model/volume/backup-schedule.ts";
import type { RetentionRule, StoredBackup } from "../../../proto/model/volume/repository.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** Weeks start on Monday, and day 0 was a Thursday. */
const DAYS_SINCE_MONDAY = 3;

const PERIOD_OF: Readonly<Record<KeepRule, (backup: StoredBackup) => number | string>> = {
  last: ({ id }) => id,
  hourly: ({ createdAtMs }) => Math.floor(createdAtMs / HOUR_MS),
  daily: ({ createdAtMs }) => Math.floor(createdAtMs / DAY_MS),
  weekly: ({ createdAtMs }) => Math.floor((createdAtMs / DAY_MS + DAYS_SINCE_MONDAY) / 7),
  monthly: ({ createdAtMs }) => new Date(createdAtMs).toISOString().slice(0, 7),
  yearly: ({ createdAtMs }) => new Date(createdAtMs).getUTCFullYear(),
};

/** `backups` are newest first. Those from the future are left out, because they would displace every later one. */
export function expiredBackups(
  backups: readonly StoredBackup[],
  rule: RetentionRule & { readonly series: string; readonly nowMs: number },
): readonly StoredBackup[] {
  const { keep, nowMs, series, stack, volume } = rule;
  if (series === "" || KEEP_RULES.every((name) => keep[name] === 0)) return [];
  const own = backups
    .filter((each) => each.volume === volume && each.series === series && each.stack === (stack ?? each.stack))
    .filter(({ createdAtMs }) => createdAtMs < nowMs + HOUR_MS);
  return [...Map.groupBy(own, ({ entries }) => entries === 0).values()].flatMap((group) => unkept(group, keep));
}

function unkept(backups: readonly StoredBackup[], keep: BackupRetention): readonly StoredBackup[] {
  const newestIn = (name: KeepRule): readonly (StoredBackup | undefined)[] =>
    [...Map.groupBy(backups, PERIOD_OF[name]).values()].slice(0, keep[name]).map(([newest]) => newest);
  const kept = new Set(KEEP_RULES.flatMap(newestIn));
  return backups.filter((backup) => !kept.has(backup));
}
