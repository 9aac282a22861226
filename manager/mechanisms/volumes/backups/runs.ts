// The transitions of a BackupState: a backup starts, then succeeds or fails.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type BackupPurpose, type BackupRun, BackupState, type ScheduleState } from "../../../../proto/gen/backups.ts";
import { withMeta } from "../../../../proto/model/service/stack.ts";
import { HIDDEN } from "../../../../proto/model/users/hidden.ts";
import {
  type NormalizedScheduleState,
  nextBackupAtMs,
  schedulesIn,
} from "../../../../proto/model/volume/backup-schedule.ts";
import type { NormalizedBackupState, NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { STATE_ORIGIN } from "../origin.ts";

export type BackupResult = Pick<BackupState, "sizeBytes" | "snapshotId" | "warnings"> &
  Partial<Pick<BackupState, "missingImages">>;

export const IDLE: Pick<BackupState, "manual" | "run" | "startedAtMs"> = {
  startedAtMs: 0,
  manual: undefined,
  run: undefined,
};

export function newState(values: Pick<BackupState, "destinationName" | "id" | "volume">): NormalizedBackupState {
  return withMeta(BackupState.create(values));
}

export function isRunning({ startedAtMs }: BackupState): boolean {
  return startedAtMs !== 0;
}

/** The schedules that the backup in progress is for. A manual one has none. */
export function schedulesOfRun(state: BackupState): readonly NormalizedScheduleState[] {
  return schedulesIn(state).filter(({ id }) => state.run?.scheduleIds.includes(id));
}

/** A command whose schedule has ended meanwhile counts as an admin's. */
export function runsAdminCommand(state: BackupState, { work }: NormalizedVolumeJob): boolean {
  const hasCommand = work?.$case === "backup" && work.value.preCommand !== undefined;
  return hasCommand && schedulesOfRun(state).every(({ stack }) => stack === "");
}

/** Leaves out the commands in others' schedules, and their output. */
export function forDeployer(state: BackupState): BackupState {
  const isHidden = state.isErrorPrivate === true && state.error !== "";
  const error = isHidden ? `a backup with an admin's pre-backup command failed: ${HIDDEN}` : state.error;
  return { ...state, schedules: [], endedSchedules: [], error };
}

export function withDueTimes(state: NormalizedBackupState, schedules: readonly ScheduleState[]): NormalizedBackupState {
  const times = schedules.map(({ dueAtMs }) => dueAtMs);
  return { ...state, schedules, dueAtMs: times.length === 0 ? 0 : Math.min(...times) };
}

/**
 * Schedules that are due together share one backup, and each counts it. Those with a pre-backup command follow one at a
 * time, and take turns after a failure, so that a broken command stops no other schedule.
 */
export function purposeOf({ failures, manual, schedules, startedAtMs }: BackupState, origin: string): BackupPurpose {
  const due = manual === undefined ? schedules.filter(({ dueAtMs }) => dueAtMs <= startedAtMs) : [];
  const plain = due.filter(({ schedule }) => schedule?.preCommand === undefined);
  const chosen = plain.length > 0 ? plain : due.filter((_, index) => index === failures % due.length);
  return { origin, scheduleIds: [...new Set(chosen.map(({ id }) => id))] };
}

export function started(state: NormalizedBackupState, now: UnixMs, manual?: BackupRun): NormalizedBackupState {
  const running = { ...state, startedAtMs: now, runs: state.runs + 1, manual };
  return { ...running, run: purposeOf(running, state.volume === "" ? STATE_ORIGIN : state.origin) };
}

/** Missed times are not made up. A manual backup of the home stands in for those that are due, but expires none. */
export function succeeded(state: NormalizedBackupState, result: BackupResult, now: UnixMs): NormalizedBackupState {
  const { manual, startedAtMs } = state;
  const needsListing = state.needsListing || (state.succeededAtMs === 0 && state.volume !== "");
  const needsCleanup = needsListing || schedulesOfRun(state).some(({ schedule }) => schedule.keep !== undefined);
  const noError = { error: "", isErrorPrivate: undefined };
  const ended = { ...state, ...result, ...IDLE, ...noError, succeededAtMs: now, needsListing, needsCleanup };
  if (manual !== undefined && manual.nodeId !== "") return ended;
  const isServed = ({ dueAtMs, id, schedule }: NormalizedScheduleState): boolean =>
    dueAtMs <= startedAtMs && (schedule.preCommand === undefined || state.run?.scheduleIds.includes(id) === true);
  const schedules = schedulesIn(state).map((each) =>
    isServed(each) ? { ...each, dueAtMs: nextBackupAtMs(each.schedule, now) } : each,
  );
  return { ...withDueTimes(ended, schedules), failures: 0 };
}

export function failed(state: NormalizedBackupState, error: string, now: UnixMs): NormalizedBackupState {
  const failures = state.failures + (state.manual === undefined ? 1 : 0);
  return { ...state, ...IDLE, needsCleanup: false, error, isErrorPrivate: undefined, failedAtMs: now, failures };
}
