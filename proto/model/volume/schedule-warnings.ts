// Compares backup schedules, and describes the changes that make one keep less.

import type { BackupSchedule } from "../../gen/backup-specs.ts";
import type { ServiceSpec } from "../../gen/specs.ts";
import { backupSubject } from "./backup-health.ts";
import { KEEP_RULES, backupSchedulesOf, effectiveRetention, printRetention, timesKey } from "./backup-schedule.ts";

/** The schedules of one service, or those of one destination. */
export type ScheduleChange = Readonly<Record<"after" | "before", readonly BackupSchedule[]>>;

/** Returns one line for each schedule that would remove backups that it keeps now. */
export function loweredRetention({ after, before }: ScheduleChange): readonly string[] {
  return before.flatMap((old) => {
    const successors = after.filter((each) => isSameSchedule(each, old));
    const [successor] = successors;
    if (successor === undefined || successors.some((each) => keepsAsMuch(each, { as: old }))) return [];
    return `${scheduleTitle(old)} would keep ${printRetention(successor.keep)} instead of ${printRetention(old.keep)}, so its next run removes the other backups`;
  });
}

/** An automatic rollback cannot ask, so it keeps no less than `as`, the spec from before the change that failed. */
export function withRetentionOf<Spec extends Pick<ServiceSpec, "backups">>(
  spec: Spec,
  { as = {} }: { readonly as: Pick<ServiceSpec, "backups"> | undefined },
): Spec {
  const own = backupSchedulesOf(spec);
  const schedules = own.map((each) => {
    const old = backupSchedulesOf(as).find((other) => isSameSchedule(other, each));
    return old === undefined || keepsAsMuch(each, { as: old }) ? each : { ...each, keep: old.keep };
  });
  return schedules.every((each, at) => each === own[at]) ? spec : { ...spec, backups: { ...spec.backups, schedules } };
}

export function scheduleTitle(schedule: BackupSchedule): string {
  return `the backup schedule "${schedule.cron}" of ${backupSubject(schedule)} to ${schedule.destination}`;
}

export function isSameSchedule(a: BackupSchedule, b: BackupSchedule): boolean {
  return a.volume === b.volume && a.destination === b.destination && timesKey(a) === timesKey(b);
}

export function keepsAsMuch(schedule: BackupSchedule, { as }: { readonly as: BackupSchedule }): boolean {
  const [keep, before] = [schedule.keep, as.keep].map(effectiveRetention);
  return keep === undefined || (before !== undefined && KEEP_RULES.every((rule) => keep[rule] >= before[rule]));
}
