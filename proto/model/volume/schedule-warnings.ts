// The warnings of every command that ends a backup schedule, or makes it keep less.

import { type WarningText, asWarning } from "../../base/warning.ts";
import type { BackupSchedule } from "../../gen/backup-specs.ts";
import { backupSubject } from "./backup-health.ts";
import { KEEP_RULES, effectiveRetention, printRetention, timesKey } from "./backup-schedule.ts";

/** Takes the schedules of one service, or those of one destination. */
export function scheduleWarnings({
  after,
  before,
}: Readonly<Record<"after" | "before", readonly BackupSchedule[]>>): readonly WarningText[] {
  return before.flatMap((old) => {
    const name = `the backup schedule "${old.cron}" of ${backupSubject(old)} to ${old.destination}`;
    const successors = after.filter((each) => isSameSchedule(each, old));
    if (successors.some((each) => keepsAsMuch(each, { as: old }))) return [];
    const [successor] = successors;
    if (successor !== undefined)
      return asWarning(
        "retention-lowered",
        `${name} now keeps ${printRetention(successor.keep)} instead of ${printRetention(old.keep)}: its next run removes the others`,
      );
    const isReplaced = after.some(
      (each) => each.volume === old.volume && !before.some((had) => isSameSchedule(had, each)),
    );
    return asWarning(
      "schedule-ends",
      `${name} ${isReplaced ? "is replaced" : "ends"}: its existing backups are kept until they are removed by hand`,
    );
  });
}

export function isSameSchedule(a: BackupSchedule, b: BackupSchedule): boolean {
  return a.volume === b.volume && a.destination === b.destination && timesKey(a) === timesKey(b);
}

function keepsAsMuch(schedule: BackupSchedule, { as }: { readonly as: BackupSchedule }): boolean {
  const [keep, before] = [schedule.keep, as.keep].map(effectiveRetention);
  return keep === undefined || (before !== undefined && KEEP_RULES.every((rule) => keep[rule] >= before[rule]));
}
