// Remembers the retention of schedules that have ended. One that returns with the same owner and times counts its earlier
// backups again, so a lower retention removes them just as it does without the break.

import type { BackupSchedule } from "../../../proto/gen/backup-specs.ts";
import type { BackupState, ScheduleState } from "../../../proto/gen/backups.ts";
import { schedulesIn } from "../../../proto/model/volume/backup-schedule.ts";
import { inFirstSlot } from "../../../proto/model/volume/project-volumes.ts";
import { type ScheduleChange, isSameSchedule } from "../../../proto/model/volume/schedule-warnings.ts";
import type { ReadTx } from "../../store/tx.ts";

const ENDED_MAX = 16;

/** Returns the state's `endedSchedules` for when only `remaining` are left, newest first. */
export function endedSchedulesOf(state: BackupState, remaining: readonly { readonly id: string }[]): ScheduleState[] {
  const current = schedulesIn(state).map((each) => ({
    ...each,
    dueAtMs: 0,
    schedule: { ...each.schedule, preCommand: undefined, test: undefined },
  }));
  return [...current, ...state.endedSchedules]
    .filter(({ id }) => !remaining.some((each) => each.id === id))
    .slice(0, ENDED_MAX);
}

/** Adds to `before` the earlier settings of the schedules that return. `service` is empty for an admin's. */
export function withEndedSchedules(view: ReadTx, service: string, { after, before }: ScheduleChange): ScheduleChange {
  const added = after.filter((each) => !before.some((had) => isSameSchedule(had, each)));
  return { after, before: [...before, ...added.flatMap((each) => earlierOf(view, service, each) ?? [])] };
}

function earlierOf(view: ReadTx, service: string, schedule: BackupSchedule): BackupSchedule | undefined {
  const { volume } = schedule;
  // The pass may not have seen the end yet. Every slot's volume had the same settings.
  return view.backupStates
    .byVolume(inFirstSlot(volume))
    .flatMap(({ endedSchedules, schedules }) => schedulesIn({ schedules: [...schedules, ...endedSchedules] }))
    .filter((each) => each.service === service)
    .map((each) => ({ ...each.schedule, volume }))
    .find((each) => isSameSchedule(each, schedule));
}
