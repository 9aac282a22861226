// Decides when users are warned that a backup schedule ends, with one function for each change that can end one. The
// managers, the client and the dashboard pass specs and show the result, so they warn of the same schedules. Pure.

import { type WarningText, asWarning, labeled, reworded } from "../../base/warning.ts";
import { type ServiceSpec, UpdateConfig_FailureAction } from "../../gen/specs.ts";
import type { NormalizedService } from "../objects.ts";
import { pendingCanary } from "../routes/canary.ts";
import { isRollback } from "../service/update-plan.ts";
import { workingSpecOf } from "../service/working-spec.ts";
import { backupSchedulesOf } from "./backup-schedule.ts";
import { type ScheduleChange, isSameSchedule, scheduleTitle } from "./schedule-warnings.ts";

type Scheduled = Pick<ServiceSpec, "backups">;

/** For the schedules that an admin stores in a destination. Those of services go through the functions below. */
export function scheduleWarnings({ after, before }: ScheduleChange): readonly WarningText[] {
  return before.flatMap((old) => {
    if (after.some((each) => isSameSchedule(each, old))) return [];
    const isReplaced = after.some(
      (each) => each.volume === old.volume && !before.some((had) => isSameSchedule(had, each)),
    );
    return asWarning(
      "schedule-ends",
      `${scheduleTitle(old)} ${isReplaced ? "is replaced" : "ends"}: its existing backups are kept until they are removed by hand`,
    );
  });
}

/** A service changes from one spec to another. Undefined means that it does not exist on that side. */
export function updateWarnings({
  after = {},
  before = {},
}: Readonly<Record<"after" | "before", Scheduled | undefined>>): readonly WarningText[] {
  return scheduleWarnings({ before: backupSchedulesOf(before), after: backupSchedulesOf(after) });
}

/** A service is removed, by itself or with its stack. */
export function removalWarnings(spec: Scheduled & Pick<ServiceSpec, "name">): readonly WarningText[] {
  return updateWarnings({ before: spec, after: undefined }).map((text) => labeled(text, `service ${spec.name}`));
}

/** An automatic rollback has no command to warn at, so the update that may lead to it warns. */
export function rollbackWarnings(service: NormalizedService): readonly WarningText[] {
  const { spec, updateStatus: status } = service;
  const isAutomatic =
    spec.update.failureAction === UpdateConfig_FailureAction.ROLLBACK || pendingCanary(status) !== undefined;
  if (!isAutomatic || isRollback(status)) return [];
  return ifRolledBack("update", updateWarnings({ before: spec, after: workingSpecOf(service) ?? spec }));
}

/** A detached deploy has exited by the time of its rollback, so it warns in advance of the schedules that it adds. */
export function detachedDeployWarnings({
  deployed,
  requested,
}: Readonly<Record<"deployed" | "requested", readonly Scheduled[]>>): readonly WarningText[] {
  const rollback = { before: requested.flatMap(backupSchedulesOf), after: deployed.flatMap(backupSchedulesOf) };
  return ifRolledBack("deploy", [...new Set(scheduleWarnings(rollback))]);
}

function ifRolledBack(change: "deploy" | "update", warnings: readonly WarningText[]): readonly WarningText[] {
  return warnings.map((warning) => reworded(warning, (text) => `if this ${change} is rolled back, ${text}`));
}
