// Decides whether the backups of a volume, or of the cluster's state, need attention. Alerts, metrics, the dashboard and
// the CLI all use this rule.

import type { UnixMs } from "../../base/clock.ts";
import { shortList } from "../../base/text.ts";
import { printUtc } from "../../base/timestamp.ts";
import { printDecimalBytes } from "../../base/units.ts";
import type { ListedBackup } from "../../gen/backup-control.ts";
import type { BackupState } from "../../gen/backups.ts";
import { nextBackupAtMs } from "./backup-schedule.ts";

/** How long after its scheduled time a backup may take to succeed. */
export const OVERDUE_AFTER_MS = 3_600_000;

/** After this many retries, a backup is attempted only at its scheduled times. */
const RETRIES_MAX = 6;
const RETRY_FIRST_MS = 30_000;
const NAMED_MAX = 5;

export type BackupHealth = "ok" | "failed" | "overdue";

type Progress = Pick<BackupState, "dueAtMs" | "error" | "cleanupError" | "missingImages">;

/** A failure lasts until the next success. */
export function backupHealthOf(state: Progress, now: UnixMs): BackupHealth {
  // A failed attempt explains why a backup is late. An earlier one that was stored with a problem does not.
  if (state.error === "" && now >= (overdueAtMs(state) ?? Infinity)) return "overdue";
  return backupErrorOf(state) === "" ? "ok" : "failed";
}

/** Why the latest backup failed or is incomplete, or why old ones were not removed after it. Empty if all is well. */
export function backupErrorOf(state: Progress): string {
  return state.error || state.cleanupError || whyIncomplete(state);
}

/** Empty if the latest backup has every image that it needs. */
export function whyIncomplete({ missingImages }: Progress): string {
  if (missingImages.length === 0) return "";
  const names = shortList([...new Set(missingImages.map(({ name }) => name))], NAMED_MAX);
  return `the backup lacks images that services need (${names}): load or pull them on a manager, and back up again`;
}

/** When the health changes without a change to the state. Undefined without a schedule. */
export function overdueAtMs({ dueAtMs }: Progress): UnixMs | undefined {
  return dueAtMs === 0 ? undefined : dueAtMs + OVERDUE_AFTER_MS;
}

/** For example "volume data" or "the cluster's state". */
export function backupSubject({ volume }: Pick<BackupState, "volume">): string {
  return volume === "" ? "the cluster's state" : `volume ${volume}`;
}

/** When the next scheduled backup starts, or the one that failed is tried again. Undefined without a schedule. */
export function nextAttemptAtMs(state: BackupState): UnixMs | undefined {
  const { crons, dueAtMs, failedAtMs, failures, schedules } = state;
  if (dueAtMs === 0) return undefined;
  if (failures === 0) return dueAtMs;
  const retryAtMs = failures > RETRIES_MAX ? Infinity : failedAtMs + RETRY_FIRST_MS * 2 ** (failures - 1);
  const times =
    schedules.length > 0 ? schedules.flatMap(({ schedule }) => schedule ?? []) : crons.map((cron) => ({ cron }));
  return Math.min(retryAtMs, ...times.map((each) => nextBackupAtMs(each, failedAtMs)));
}

/** The first characters of a backup's ID, as restic shows them. */
export function shortBackupId(id: string): string {
  return id.slice(0, 8);
}

/** What tells one backup of a volume from another. */
export function describeBackup({ createdAtMs, id, isDamaged, isOwn, node, sizeBytes }: ListedBackup): string {
  const time = printUtc(createdAtMs);
  const notes = `${isOwn ? "" : ", by an earlier or another cluster"}${isDamaged ? ", damaged" : ""}`;
  return `${shortBackupId(id)} (${time}, ${printDecimalBytes(sizeBytes)}, on ${node}${notes})`;
}
