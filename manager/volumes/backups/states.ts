// Keeps one BackupState for each schedule.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import type { NormalizedBackupState } from "../../../proto/model/volume/objects.ts";
import type { NewId } from "../../pass.ts";
import type { ReadTx, WriteTx } from "../../store/tx.ts";
import { isRunning, newState, nextDueAtMs } from "./runs.ts";
import { type MergedSchedule, mergedSchedules, scheduleKey } from "./schedules.ts";

const UNSCHEDULED = { crons: [], services: [], stack: "", keep: undefined };

/** Returns false if the transaction is full. */
export function syncStates(
  tx: WriteTx,
  { limit, newId, now }: { readonly limit: number; readonly newId: NewId; readonly now: UnixMs },
): boolean {
  const schedules = new Map(mergedSchedules(tx));
  for (const state of tx.backupStates.all()) {
    const schedule = schedules.get(scheduleKey(state));
    schedules.delete(scheduleKey(state));
    const next = withSchedule(tx, state, { schedule: schedule ?? { ...state, ...UNSCHEDULED }, now });
    const isOver = schedule === undefined && !isRunning(state) && (state.dueAtMs !== 0 || next.destinationId === "");
    if (!isOver && equalValues(next, state)) continue;
    if (!tx.fits(limit, [next])) return false;
    if (isOver) tx.backupStates.remove(state.id);
    else tx.backupStates.update(next);
  }
  for (const schedule of schedules.values()) {
    const { destinationName, volume } = schedule;
    const state = withSchedule(tx, newState({ id: newId(), destinationName, volume }), { schedule, now });
    if (!tx.fits(limit, [state])) return false;
    tx.backupStates.create(state);
  }
  return true;
}

function withSchedule(
  tx: ReadTx,
  state: NormalizedBackupState,
  { now, schedule }: { readonly schedule: MergedSchedule; readonly now: UnixMs },
): NormalizedBackupState {
  const { crons, keep, services, stack } = schedule;
  const destinationId = tx.backupDestinations.byName(state.destinationName)[0]?.id ?? "";
  // Changing a schedule does not excuse a backup that is already due.
  const isOwed = crons.length > 0 && state.dueAtMs !== 0 && state.dueAtMs <= now;
  const due = isOwed || equalValues(crons, state.crons) ? {} : { dueAtMs: nextDueAtMs(schedule, now), failures: 0 };
  const cleanup = keep === undefined ? { needsCleanup: false, cleanupError: "" } : {};
  return { ...state, crons, keep, services, stack, destinationId, ...due, ...cleanup };
}
