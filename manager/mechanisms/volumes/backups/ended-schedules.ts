// Remembers the retention of schedules that have ended. One that returns with the same owner and times counts its
// earlier backups again, so a lower retention removes them just as it does without the break.

import type { BackupSchedule } from "../../../../proto/gen/backup-specs.ts";
import type { BackupState, ScheduleState } from "../../../../proto/gen/backups.ts";
import { Mount } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { schedulesIn } from "../../../../proto/model/volume/backup-schedule.ts";
import { type ScheduleChange, isSameSchedule } from "../../../../proto/model/volume/schedule-warnings.ts";
import { mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

type Owner = Pick<NormalizedServiceSpec, "labels" | "name">;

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

/** Adds to `before` the earlier settings of the schedules that return. An admin's have no `service`. */
export function withEndedSchedules(view: ReadTx, { after, before }: ScheduleChange, service?: Owner): ScheduleChange {
  const added = after.filter((each) => !before.some((had) => isSameSchedule(had, each)));
  return { after, before: [...before, ...added.flatMap((each) => earlierOf(view, each, service) ?? [])] };
}

function earlierOf(view: ReadTx, schedule: BackupSchedule, service: Owner | undefined): BackupSchedule | undefined {
  const { volume } = schedule;
  const { labels: serviceLabels = {}, name: serviceName = "" } = service ?? {};
  const serviceId = liveServiceNamed(view, serviceName)?.id ?? "";
  // Every slot's volume had the same settings.
  const name = mountSourceForSlot(Mount.create({ source: volume }), { serviceId, serviceLabels, serviceName, slot: 1 });
  // The backup pass may not have moved the schedule to `endedSchedules` yet, so both lists are searched.
  return view.backupStates
    .byVolume(name)
    .flatMap(({ endedSchedules, schedules }) => schedulesIn({ schedules: [...schedules, ...endedSchedules] }))
    .filter((each) => each.service === serviceName)
    .map((each) => ({ ...each.schedule, volume }))
    .find((each) => isSameSchedule(each, schedule));
}
