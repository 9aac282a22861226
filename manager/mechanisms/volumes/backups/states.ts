// Keeps the BackupStates in line with the schedules. A state outlives its schedules, as the volume's history.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import {
  nextBackupAtMs,
  retentionOf,
  schedulesIn,
  printBackupSchedule,
  timesKey,
} from "../../../../proto/model/volume/backup-schedule.ts";
import type { NormalizedBackupState } from "../../../../proto/model/volume/objects.ts";
import type { NewId } from "../../passes/pass.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../copies.ts";
import { endedSchedulesOf } from "./ended-schedules.ts";
import { isRunning, newState, withDueTimes } from "./runs.ts";
import { type OwnedSchedule, allSchedules } from "./schedules.ts";
import { mountedVolumes } from "./users.ts";
import { keepsAsMuch } from "../../../../proto/model/volume/schedule-warnings.ts";

/** Beyond this many states without a schedule, those with the oldest backups are removed. */
export const UNSCHEDULED_MAX = 1_000;

/** Returns false if the transaction is full. */
export function syncStates(
  tx: WriteTx,
  { limit, newId, now }: { readonly limit: number; readonly newId: NewId; readonly now: UnixMs },
): boolean {
  const desired = Map.groupBy(allSchedules(tx), ({ schedule }) => schedule.volume);
  const stored = Map.groupBy(tx.backupStates.all(), ({ volume }) => volume);
  const isMounted = mountedVolumes(tx);
  for (const volume of new Set([...stored.keys(), ...desired.keys()])) {
    const states = stored.get(volume) ?? [];
    const schedules = desired.get(volume) ?? [];
    const growth = countOf(schedules) - countOf(states.flatMap(schedulesIn));
    const added = distinct(schedules.map(({ schedule }) => schedule.destination))
      .filter((name) => !states.some(({ destinationName }) => destinationName === name))
      .map((destinationName) => newState({ id: newId(), destinationName, volume }));
    for (const state of [...states, ...added]) {
      const own = schedules.filter(({ schedule }) => schedule.destination === state.destinationName);
      // A schedule counts as ended only if the volume has fewer than before. One that was replaced, even by a schedule
      // for another destination, leaves no gap in the backups.
      const hasLost = growth < 0 && countOf(own) < countOf(schedulesIn(state));
      const endedAtMs = hasLost ? now : growth > 0 ? 0 : state.endedAtMs;
      const endedSilently = endedAtMs === 0 ? undefined : state.endedSilently;
      const copies = tx.volumes.byName(volume);
      // Without a home, the volume belongs to standalone containers, which managers cannot see.
      const mayBeUsed = copies.some(isHome) ? endedSilently === true : copies.some(({ stale }) => !stale);
      const isNeglected = endedAtMs !== 0 && (volume === "" || mayBeUsed || isMounted(volume));
      const destinationId = tx.backupDestinations.byName(state.destinationName)[0]?.id ?? "";
      const next = { ...withSchedules(state, own, now), destinationId, endedAtMs, endedSilently, isNeglected };
      if (equalValues(next, state)) continue;
      if (!tx.fits(limit, [next])) return false;
      tx.backupStates[added.includes(state) ? "create" : "update"](next);
    }
  }
  return removeExcess(tx, limit);
}

function withSchedules(
  state: NormalizedBackupState,
  owned: readonly OwnedSchedule[],
  now: UnixMs,
): NormalizedBackupState {
  // Changing a schedule does not excuse a backup that is already due.
  const owed = state.schedules.find(({ dueAtMs, id }) => dueAtMs <= now && !owned.some((each) => each.id === id));
  // Retention counts the earlier backups only of a known schedule. An unknown one may once have had a higher retention,
  // and no user has confirmed lowering it, so it counts only the backups from now on (`sinceMs`).
  const known = [...state.schedules, ...state.endedSchedules];
  const schedules = owned.map((each) => ({
    ...each,
    dueAtMs: (state.schedules.find(({ id }) => id === each.id) ?? owed)?.dueAtMs ?? nextBackupAtMs(each.schedule, now),
    sinceMs: (known.find(({ id }) => id === each.id) ?? { sinceMs: now }).sinceMs,
  }));
  const isShortened = schedules.some(({ id, schedule }) => {
    const before = known.find((each) => each.id === id)?.schedule;
    if (before === undefined) return false;
    // A schedule that returns and takes over a due backup runs early. Repeating that would displace all of its backups.
    const runsEarly = owed !== undefined && !state.schedules.some((each) => each.id === id);
    // The ID is a short hash, so a deployer could find other times that have the same one.
    return runsEarly || timesKey(schedule) !== timesKey(before) || !keepsAsMuch(schedule, { as: before });
  });
  return {
    ...withDueTimes(state, schedules),
    ...summaryOf(owned),
    endedSchedules: endedSchedulesOf(state, owned),
    ...(isShortened && { shortenedAtMs: Math.floor(now) }),
    ...(schedules.some(({ dueAtMs }) => dueAtMs <= now) ? {} : { failures: 0 }),
    ...(owned.length === 0 && state.dueAtMs !== 0 ? { error: "" } : {}),
    ...(owned.some(({ schedule }) => schedule.keep !== undefined) ? {} : { cleanupError: "" }),
  };
}

function summaryOf(owned: readonly OwnedSchedule[]): Pick<BackupState, "crons" | "keep" | "services" | "stack"> {
  const keeps = owned.map(({ schedule }) => schedule.keep);
  const keepsAll = keeps.length === 0 || keeps.includes(undefined);
  return {
    crons: distinct(owned.map(({ schedule }) => schedule.cron)),
    services: distinct(owned.map(({ service }) => service)).filter((name) => name !== ""),
    // An admin's schedule has no stack, and sorts first.
    stack: distinct(owned.map(({ stack }) => stack))[0] ?? "",
    keep: keepsAll ? undefined : retentionOf((rule) => Math.max(...keeps.map((keep) => keep?.[rule] ?? 0))),
  };
}

function removeExcess(tx: WriteTx, limit: number): boolean {
  const excess = tx.backupStates
    .all()
    .filter((state) => state.dueAtMs === 0 && !isRunning(state))
    .sort((a, b) => Number(b.isNeglected) - Number(a.isNeglected) || b.succeededAtMs - a.succeededAtMs)
    .filter(({ destinationId }, index) => destinationId === "" || index >= UNSCHEDULED_MAX);
  for (const state of excess) {
    if (!tx.fits(limit, [state])) return false;
    tx.backupStates.remove(state.id);
  }
  return true;
}

/** A stack file gives one schedule to every service that writes to the volume. Those count once. */
function countOf(owned: readonly OwnedSchedule[]): number {
  return new Set(owned.map(({ schedule }) => printBackupSchedule(schedule))).size;
}

function distinct(values: readonly string[]): readonly string[] {
  return [...new Set(values)].sort();
}
