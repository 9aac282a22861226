// `volume backup`: runs a backup and waits for it, or stores a schedule.

import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { parseDuration, printDecimalBytes } from "../../../../proto/base/units.ts";
import type { DismissBackupAlertsRequest } from "../../../../proto/gen/backup-control.ts";
import type { PreCommand } from "../../../../proto/gen/backup-specs.ts";
import { BackupState } from "../../../../proto/gen/backups.ts";
import { features } from "../../../../proto/model/features.ts";
import { backupSubject, shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import {
  KEEP_RULES,
  type KeepRule,
  nextBackupAtMs,
  printRetention,
  retentionOf,
} from "../../../../proto/model/volume/backup-schedule.ts";
import { BACKUPS } from "../../../../proto/model/volume/features.ts";
import { type Context, print } from "../../context.ts";
import { requireFeature } from "../../../client/compatibility.ts";
import { capitalize } from "../../../../proto/base/capitalize.ts";
import { nodeRef } from "../../../client/operations/node/ref.ts";
import { warnAll } from "../cluster.ts";
import { follow, subjectOf } from "./progress.ts";

type KeepFlag = `keep${Capitalize<KeepRule>}`;

export interface BackupOptions extends Readonly<Partial<Record<KeepFlag, number>>> {
  readonly clusterState?: boolean;
  readonly to?: string;
  readonly node?: string;
  readonly schedule?: string;
  readonly scheduleTimeZone?: string;
  readonly preCommand?: string;
  readonly preCommandService?: string;
  readonly preCommandTimeout?: string;
  readonly dismissAlerts?: boolean;
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

/** How many backups that others started the command waits for before its own. */
const TURNS_MAX = 10;

export async function backUp(context: Context, name: string | undefined, options: BackupOptions): Promise<void> {
  const volume = subjectOf(name, options);
  if (volume === undefined) throw invalid("specify a volume, or --cluster-state");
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
  for (const feature of features.in("backupDestination", { schedules: [request] }))
    if (feature.level > BACKUPS.level) await requireFeature(context, feature);
  const control = await context.control();
  const { destination, nextAtMs, warnings } = await control.setBackupSchedule(request, { signal: context.signal });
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
  const { detach = false, quiet = false, to: destination = "" } = options;
  const control = await context.control();
  const request = { volume, destination, nodeRef: await nodeRef(context, options.node ?? "") };
  const subject = backupSubject(request);
  for (let turn = 0; turn < TURNS_MAX; turn += 1) {
    const {
      started,
      state = BackupState.create(),
      warnings,
    } = await control.startBackup(request, { signal: context.signal });
    warnAll(context, warnings);
    if (detach && !started) throw new SwarmError("FailedPrecondition", `a backup of ${subject} is already in progress`);
    if (detach) {
      print(context, `Started a backup of ${subject} to ${state.destinationName}.`);
      return;
    }
    const ended = await untilEnded(context, state, quiet);
    if (!started) continue;
    // The error may be that of a scheduled backup that followed at once.
    const isMade = ended.snapshotId !== state.snapshotId && ended.succeededAtMs >= state.startedAtMs;
    if (ended.error !== "" && !isMade)
      throw new SwarmError("FailedPrecondition", `the backup of ${subject} failed: ${ended.error}`);
    const id = shortBackupId(ended.snapshotId);
    const size = printDecimalBytes(ended.sizeBytes);
    print(context, quiet ? id : `Backed up ${subject} (${size}) to ${ended.destinationName} as ${id}.`);
    warnAll(context, ended.warnings);
    return;
  }
  throw new SwarmError("FailedPrecondition", `other backups of ${subject} keep starting: try again later`);
}

async function untilEnded(context: Context, { id, runs }: BackupState, quiet: boolean): Promise<BackupState> {
  const { state = BackupState.create() } = await follow(context, {
    ...{ id, quiet },
    isOver: (progress) => progress.state?.runs !== runs || progress.state.startedAtMs === 0,
  });
  return state;
}
