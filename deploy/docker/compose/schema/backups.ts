// The `x-tsswarm` key of a top-level volume, which holds its backup schedules.

import { zoneOffset } from "../../../../proto/model/service/cron-next.ts";
import { nextBackupAtMs } from "../../../../proto/model/volume/backup-schedule.ts";
import { withErrorContext } from "../location.ts";
import type { VolumeBackup, VolumeExtension, VolumeTest } from "../types.ts";
import { type Field, type Reader, fieldError, fields, member, oneOrList, orNull, pathOf } from "./field.ts";
import { anything, count, duration, text } from "./values.ts";
import { misplacedFailover } from "./failover.ts";

const keep = fields({ last: count, hourly: count, daily: count, weekly: count, monthly: count, yearly: count });
const testForm = fields({ schedule, command, timeout: duration, service: text });
const longForm = fields({
  destination: text,
  schedule,
  schedule_time_zone: timeZone,
  pre_command: command,
  pre_command_service: text,
  pre_command_timeout: duration,
  keep,
  test,
});

function schedule(field: Field): string {
  return checkedText(field, (cron) => nextBackupAtMs({ cron }, 0));
}

function timeZone(field: Field): string {
  return checkedText(field, zoneOffset);
}

/** A string is run by the shell, as in a health check. */
export function command(field: Field): readonly string[] {
  const words = oneOrList(text)(field);
  if (words.join("").trim() === "") throw fieldError(field, "must not be empty");
  return field.node.kind === "list" ? words : ["/bin/sh", "-c", ...words];
}

function checkedText(field: Field, check: (value: string) => unknown): string {
  const value = text(field);
  const hasVariable = !field.reading.interpolates && value.includes("$");
  if (!hasVariable) withErrorContext(field.node.at, pathOf(field), () => check(value));
  return value;
}

function test(field: Field): VolumeTest {
  const found = testForm(field);
  if ((found.schedule ?? "") === "") throw fieldError(field, "schedule is required");
  return found;
}

function backup(field: Field): VolumeBackup {
  const found = longForm(field);
  const missing = (["destination", "schedule"] as const).find((key) => (found[key] ?? "") === "");
  if (missing !== undefined) throw fieldError(field, `${missing} is required`);
  if (found.pre_command === undefined && (found.pre_command_service ?? found.pre_command_timeout) !== undefined)
    throw fieldError(field, "pre_command is required");
  return found;
}

export const volumeExtension: Reader<VolumeExtension> = fields({
  backup: orNull(oneOrList(backup)),
  failover: misplacedFailover,
});

/** Any other `x-` key is valid and ignored, so a misspelled one would silently schedule nothing. */
export function otherVolumeExtension(field: Field): unknown {
  if (member(field, "backup") !== undefined)
    field.reading.losses.add(field.node.at, {
      setting: String(field.path.at(-1)),
      message: `${pathOf(field)} schedules no backups: did you mean x-tsswarm?`,
    });
  return anything(field);
}
