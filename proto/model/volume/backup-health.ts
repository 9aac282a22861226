// Decides whether the backups of a volume, or of the cluster's state, need attention. Alerts, metrics, the dashboard and
// the CLI all use this rule.

import type { UnixMs } from "../../base/clock.ts";
import type { BackupState } from "../../gen/backups.ts";

/** How long after its scheduled time a backup may take to succeed. */
export const OVERDUE_AFTER_MS = 3_600_000;

export type BackupHealth = "ok" | "failed" | "overdue";

type Progress = Pick<BackupState, "dueAtMs" | "error" | "cleanupError">;

/** A failure lasts until the next success, and takes precedence. */
export function backupHealthOf(state: Progress, now: UnixMs): BackupHealth {
  if (backupErrorOf(state) !== "") return "failed";
  return now >= (overdueAtMs(state) ?? Infinity) ? "overdue" : "ok";
}

/** Why the latest backup, or the removal of old ones after it, failed. Empty if neither did. */
export function backupErrorOf({ cleanupError, error }: Progress): string {
  return error === "" ? cleanupError : error;
}

/** When the health changes without a change to the state. Undefined without a schedule. */
export function overdueAtMs({ dueAtMs }: Progress): UnixMs | undefined {
  return dueAtMs === 0 ? undefined : dueAtMs + OVERDUE_AFTER_MS;
}

/** For example "volume data" or "the cluster's state". */
export function backupSubject({ volume }: Pick<BackupState, "volume">): string {
  return volume === "" ? "the cluster's state" : `volume ${volume}`;
}
