// The transitions of a BackupState: a backup starts, then succeeds or fails.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type BackupRun, BackupState } from "../../../proto/gen/backups.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { nextBackupAtMs } from "../../../proto/model/volume/backup-schedule.ts";
import type { NormalizedBackupState } from "../../../proto/model/volume/objects.ts";

export type BackupResult = Pick<BackupState, "sizeBytes" | "snapshotId" | "warnings">;

export function newState(values: Pick<BackupState, "destinationName" | "id" | "volume">): NormalizedBackupState {
  return withMeta(BackupState.create(values));
}

export function isRunning({ startedAtMs }: BackupState): boolean {
  return startedAtMs !== 0;
}

/** The first scheduled time after `now`, or 0. Missed times are not made up. */
export function nextDueAtMs({ crons }: Pick<BackupState, "crons">, now: UnixMs): UnixMs {
  return crons.length === 0 ? 0 : Math.min(...crons.map((cron) => nextBackupAtMs(cron, now)));
}

export function started(state: NormalizedBackupState, now: UnixMs, manual?: BackupRun): NormalizedBackupState {
  return { ...state, startedAtMs: now, runs: state.runs + 1, manual };
}

/**
 * Only a scheduled backup is followed by retention. One made by hand often saves a damaged volume before a restore, and
 * must not remove the backup that is about to be restored.
 */
export function succeeded(state: NormalizedBackupState, result: BackupResult, now: UnixMs): NormalizedBackupState {
  const { dueAtMs, manual, startedAtMs } = state;
  const ended = { ...state, ...result, startedAtMs: 0, manual: undefined, succeededAtMs: now, error: "" };
  const standsIn = manual?.nodeId === "" && dueAtMs <= startedAtMs;
  if (manual !== undefined && !standsIn) return { ...ended, needsCleanup: false };
  const needsCleanup = manual === undefined && state.keep !== undefined;
  return { ...ended, dueAtMs: nextDueAtMs(state, now), failures: 0, needsCleanup };
}

export function failed(state: NormalizedBackupState, error: string, now: UnixMs): NormalizedBackupState {
  const failures = state.failures + (state.manual === undefined ? 1 : 0);
  return { ...state, startedAtMs: 0, manual: undefined, needsCleanup: false, error, failedAtMs: now, failures };
}
