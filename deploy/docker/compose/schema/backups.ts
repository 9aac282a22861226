// The `x-tsswarm` key of a top-level volume, which holds its backup schedules.

import { nextBackupAtMs } from "../../../../proto/model/volume/backup-schedule.ts";
import { withErrorContext } from "../location.ts";
import type { VolumeBackup, VolumeExtension } from "../types.ts";
import { type Field, type Reader, fieldError, fields, oneOrList, orNull, pathOf } from "./field.ts";
import { count, text } from "./values.ts";

const keep = fields({ last: count, hourly: count, daily: count, weekly: count, monthly: count, yearly: count });
const longForm = fields({ destination: text, schedule, keep });

function schedule(field: Field): string {
  const cron = text(field);
  const hasVariable = !field.reading.interpolates && cron.includes("$");
  if (!hasVariable) withErrorContext(field.node.at, pathOf(field), () => nextBackupAtMs({ cron }, 0));
  return cron;
}

function backup(field: Field): VolumeBackup {
  const found = longForm(field);
  const missing = (["destination", "schedule"] as const).find((key) => (found[key] ?? "") === "");
  if (missing !== undefined) throw fieldError(field, `${missing} is required`);
  return found;
}

export const volumeExtension: Reader<VolumeExtension> = fields({ backup: orNull(oneOrList(backup)) });
