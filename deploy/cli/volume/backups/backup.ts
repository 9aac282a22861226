// `volume backup` and `system backup`: runs a backup and waits for it, or stores a schedule.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { capitalize } from "../../../../proto/base/text.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { parseDuration, printDecimalBytes } from "../../../../proto/base/units.ts";
import type { DismissBackupAlertsRequest } from "../../../../proto/gen/backup-control.ts";
import type { PreCommand } from "../../../../proto/gen/backup-specs.ts";
import { backupSubject, shortBackupId, whyIncomplete } from "../../../../proto/model/volume/backup-health.ts";
import {
  KEEP_RULES,
  type KeepRule,
  nextBackupAtMs,
  printRetention,
  retentionOf,
} from "../../../../proto/model/volume/backup-schedule.ts";
import { confirmingLosses } from "../../../client/operations/confirm-losses.ts";
import { type BackupRequest, backupVolume } from "../../../client/operations/volume/backup.ts";
import { confirmUnless } from "../../confirm.ts";
import { type Context, print, warnAll } from "../../context.ts";
import { jobPrinter, subjectOf } from "./progress.ts";

type KeepFlag = `keep${Capitalize<KeepRule>}`;

export interface BackupOptions extends Omit<BackupRequest, "volume">, Readonly<Partial<Record<KeepFlag, number>>> {
  readonly clusterState?: boolean;
  readonly schedule?: string;
  readonly scheduleTimeZone?: string;
  readonly preCommand?: string;
  readonly preCommandService?: string;
  readonly preCommandTimeout?: string;
  readonly dismissAlerts?: boolean;
  readonly quiet?: boolean;
  readonly yes?: boolean;
}

export async function backUp(context: Context, name: string | undefined, options: BackupOptions): Promise<void> {
  const volume = subjectOf(name, options);
  if (volume === undefined)
    throw invalid(`specify a volume, or back up the cluster's state with "tsswarm system backup"`);
  const { schedule, scheduleTimeZone: timeZone } = options;
  const countOf = (rule: KeepRule): number => options[`keep${capitalize(rule)}` as KeepFlag] ?? 0;
  const given = KEEP_RULES.find((rule) => countOf(rule) > 0);
  if (given !== undefined && (schedule === undefined || schedule === "none"))
    throw invalid(`--keep-${given} needs a --schedule`);
  if (timeZone !== undefined && (schedule ?? "none") === "none")
    throw invalid("--schedule-time-zone needs a --schedule");
  const preCommand = preCommandOf(options);
  if (options.dismissAlerts === true) return dismissAlerts(context, { volume, destination: options.to ?? "" });
  if (schedule === undefined) return backUpNow(context, volume, options);
  const cron = schedule === "none" ? "" : schedule;
  // An empty value would remove the schedule.
  if (schedule !== "none") nextBackupAtMs({ cron, timeZone }, 0);
  const keep = retentionOf(countOf);
  const request = { volume, cron, timeZone, keep, preCommand, destination: options.to ?? "" };
  const control = await context.control();
  const { destination, nextAtMs, warnings } = await confirmingLosses(
    { confirm: confirmUnless(context, options.yes) },
    (confirmedLosses) => control.setBackupSchedule({ ...request, confirmedLosses }, { signal: context.signal }),
  );
  const what = `backups of ${backupSubject(request)} to ${destination}`;
  const first = printUtc(nextAtMs);
  if (cron === "") print(context, `Removed the schedule for ${what}. Existing backups are kept.`);
  else print(context, `Scheduled ${what}, keeping ${printRetention(keep)}. The next one starts at ${first}.`);
  warnAll(context, warnings);
}

function preCommandOf(options: BackupOptions): PreCommand | undefined {
  const { preCommand, preCommandService: service, preCommandTimeout: timeout, schedule = "none" } = options;
  if ((preCommand ?? service ?? timeout) === undefined) return undefined;
  if (preCommand === undefined || preCommand.trim() === "") throw invalid("specify the command with --pre-command");
  if (schedule === "none") throw invalid("--pre-command needs a --schedule");
  return { args: ["/bin/sh", "-c", preCommand], service: service ?? "", timeoutMs: parseDuration(timeout ?? "0s") };
}

async function dismissAlerts(context: Context, request: DismissBackupAlertsRequest): Promise<void> {
  await (await context.control()).dismissBackupAlerts(request, { signal: context.signal });
  print(context, `Dismissed the backup alerts of ${backupSubject(request)}. Existing backups are kept.`);
}

async function backUpNow(context: Context, volume: string, options: BackupOptions): Promise<void> {
  const { detach = false, quiet = false } = options;
  const state = await backupVolume(context, { ...options, volume }, jobPrinter(context, { quiet }));
  const subject = backupSubject({ volume });
  if (detach) {
    print(context, `Started a backup of ${subject} to ${state.destinationName}.`);
    return;
  }
  const id = shortBackupId(state.snapshotId);
  const size = printDecimalBytes(state.sizeBytes);
  const problem = whyIncomplete(state);
  if (problem !== "") {
    if (quiet) print(context, id);
    warnAll(context, state.warnings);
    throw preconditionError(`backup ${id} is stored in ${state.destinationName}, but ${problem}`);
  }
  print(context, quiet ? id : `Backed up ${subject} (${size}) to ${state.destinationName} as ${id}.`);
  warnAll(context, state.warnings);
}
