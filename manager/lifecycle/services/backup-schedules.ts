// Checks the backup schedules of services against the cluster, and sets those that an admin stores in a destination.

import { equalValues } from "../../../proto/base/equal.ts";
import { exhausted, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { SetBackupScheduleRequest, SetBackupScheduleResponse } from "../../../proto/gen/backup-control.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { backupSubject } from "../../../proto/model/volume/backup-health.ts";
import {
  backupSchedulesOf,
  effectiveRetention,
  nextBackupAtMs,
  unschedulableReason,
} from "../../../proto/model/volume/backup-schedule.ts";
import { scheduleWarnings, updateWarnings } from "../../../proto/model/volume/schedule-end.ts";
import { loweredRetention } from "../../../proto/model/volume/schedule-warnings.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { withEndedSchedules } from "../../mechanisms/volumes/backups/ended-schedules.ts";
import { sourceOf, whyNeverBackedUp } from "../../mechanisms/volumes/backups/source.ts";
import { checkLossesConfirmed } from "./confirm-losses.ts";
import { checkBackupSchedule } from "../../mechanisms/validation/backups.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { findDestination } from "../../mechanisms/volumes/backups/find-destination.ts";

const SCHEDULES_MAX = 500;

export function setSchedule(
  tx: WriteTx,
  { confirmedLosses, ...request }: SetBackupScheduleRequest,
): SetBackupScheduleResponse {
  const { cron, volume } = request;
  if (request.test !== undefined) throw fieldError("test", "schedule tests with ScheduleRestoreTest");
  if (volume !== "") checkVolumeName(volume);
  const destination = findDestination(tx, request.destination);
  const { name } = destination;
  const others = destination.schedules.filter((schedule) => schedule.volume !== volume);
  const before = destination.schedules.filter((schedule) => schedule.volume === volume);
  const services = tx.backupStates.byVolume(volume).find((state) => state.destinationName === name)?.services ?? [];
  const ofServices = services.map((service) =>
    asWarning("other-schedule", `service ${service} has its own schedule, which only its stack file changes`),
  );
  if (cron === "") {
    if (before.length === 0) throw notFound(ofServices[0] ?? `${backupSubject(request)} has no schedule for ${name}`);
    tx.backupDestinations.update({ ...destination, schedules: others });
    return { destination: name, nextAtMs: 0, warnings: [...scheduleWarnings({ before, after: [] }), ...ofServices] };
  }
  const schedule = {
    ...request,
    timeZone: request.timeZone || undefined,
    destination: name,
    keep: effectiveRetention(request.keep),
  };
  checkBackupSchedule({ path: "schedule", value: schedule });
  const lowered = loweredRetention(withEndedSchedules(tx, { before, after: [schedule] }));
  checkLossesConfirmed(lowered, { command: "volume backup", confirmed: confirmedLosses });
  const why = volume === "" || before.length > 0 ? undefined : whyNeverBackedUp(tx, { volume, services });
  if (why !== undefined) throw preconditionError(`every scheduled backup would fail: ${why}`);
  if (others.length >= SCHEDULES_MAX) throw exhausted(`destination ${name} already has ${SCHEDULES_MAX} schedules`);
  tx.backupDestinations.update({ ...destination, schedules: [...others, schedule] });
  const source = volume === "" ? undefined : sourceOf(tx, { volume, services, manual: undefined });
  const warnings = [
    ...scheduleWarnings({ before, after: [schedule] }),
    ...ofServices,
    ...(source?.kind === "impossible"
      ? [asWarning("backup-will-fail", `a backup would fail now: ${source.reason}`)]
      : []),
  ];
  return { destination: name, nextAtMs: nextBackupAtMs(schedule, tx.atMs), warnings };
}

/**
 * Returns the spec without the schedules of volumes that it no longer mounts. Throws for a new schedule that cannot
 * work. One that the service already has never blocks another change.
 */
export function checkedBackups(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  if (spec.backups === undefined) return spec;
  const schedules = spec.backups.schedules.filter((schedule) => {
    const { destination, volume } = schedule;
    if (backupSchedulesOf(before ?? {}).some((had) => equalValues(had, schedule)))
      return spec.task.container.mounts.some(({ source }) => source === volume);
    const reason = unschedulableReason(spec, volume);
    if (reason !== undefined) throw fieldError("backups", `volume ${volume} cannot be backed up: ${reason}`);
    findDestination(view, destination);
    return true;
  });
  return { ...spec, backups: schedules.length === 0 ? undefined : { ...spec.backups, schedules } };
}

/** Warns of the schedules that an update ends or breaks. */
export function backupWarnings(
  before: NormalizedServiceSpec | undefined,
  after: NormalizedServiceSpec,
): readonly WarningText[] {
  const volumes = new Set(backupSchedulesOf(after).map(({ volume }) => volume));
  const broken = [...volumes].flatMap((volume) => {
    const reason = unschedulableReason(after, volume);
    return reason === undefined
      ? []
      : [asWarning("backup-will-fail", `scheduled backups of volume ${volume} may now fail: ${reason}`)];
  });
  return [...updateWarnings({ before, after }), ...broken];
}
