// `volume backups`: lists the backups in the repositories, or the schedules and how they are going.

import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { ago, humanDuration, printDecimalBytes } from "../../../../proto/base/units.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import {
  backupErrorOf,
  backupHealthOf,
  nextAttemptAtMs,
  shortBackupId,
} from "../../../../proto/model/volume/backup-health.ts";
import { printSchedules } from "../../../../proto/model/volume/backup-schedule.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type Context, inform, warnAll } from "../../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../../format/list.ts";
import { subjectOf } from "./progress.ts";

export interface BackupListOptions extends ListOptions {
  readonly clusterState?: boolean;
  readonly from?: string;
  readonly schedules?: boolean;
  readonly summary?: boolean;
  readonly tests?: boolean;
  readonly details?: boolean;
  readonly trunc: boolean;
}

const DAMAGED_NAMED_MAX = 5;
const CLUSTER_STATE = "(cluster state)";

const BACKUP_COLUMNS: Columns = [
  ["ID", "ID"],
  ["VOLUME", "Volume"],
  ["CREATED", "CreatedAt"],
  ["SIZE", "Size"],
  ["NODE", "Node"],
  ["DESTINATION", "Destination"],
];
const DETAIL_COLUMNS: Columns = [
  ...BACKUP_COLUMNS,
  ["SERIES", "Series"],
  ["SCHEDULE", "Schedule"],
  ["STATUS", "Status"],
];
const SCHEDULE_COLUMNS: Columns = [
  ["VOLUME", "Volume"],
  ["DESTINATION", "Destination"],
  ["SCHEDULE", "Schedule"],
  ["KEEP", "Keep"],
  ["LAST BACKUP", "LastBackup"],
  ["NEXT RUN", "NextRun"],
  ["STATUS", "Status"],
  ["ERROR", "Error"],
];

export async function listBackups(
  context: Context,
  name: string | undefined,
  options: BackupListOptions,
): Promise<void> {
  const { signal } = context;
  const request = { volume: subjectOf(name, options), destination: options.from ?? "" };
  const control = await context.control();
  if (options.schedules === true) {
    const { states } = await collectPages(control.listBackupStates(request, { signal }));
    const rows = states.map((state) => scheduleRow(state, context.now()));
    printList(context, { rows, columns: SCHEDULE_COLUMNS, id: "Volume" }, options);
    for (const { warnings } of states) warnAll(context, warnings);
    return;
  }
  const { backups, errors, warnings } = await collectPages(control.listBackups(request, { signal }));
  const rows = backups.map((backup) => backupRow(backup, options));
  printList(context, { rows, columns: options.details === true ? DETAIL_COLUMNS : BACKUP_COLUMNS, id: "ID" }, options);
  const damaged = backups.filter(({ isDamaged }) => isDamaged).map(({ id }) => shortBackupId(id));
  if (damaged.length > 0 && options.details !== true)
    warnAll(context, [
      asWarning(
        "backup-damaged",
        `some backups are damaged (${shortList(damaged, DAMAGED_NAMED_MAX)}): --details marks them`,
      ),
    ]);
  warnAll(context, warnings);
  for (const error of errors) inform(context, error);
  if (errors.length > 0) context.exit(1);
}

export function lastTime(atMs: number, nowMs: number): string {
  return atMs === 0 ? "never" : ago(atMs, nowMs);
}

export function nextTime(atMs: number, nowMs: number): string {
  return atMs <= nowMs ? "now" : `in ${humanDuration(atMs - nowMs).toLowerCase()}`;
}

function backupRow(backup: ListedBackup, { trunc }: BackupListOptions): Row {
  return {
    CreatedAt: printUtc(backup.createdAtMs),
    Destination: backup.destination,
    ID: trunc ? shortBackupId(backup.id) : backup.id,
    Node: sanitizeLine(backup.node),
    Own: backup.isOwn,
    Schedule: backup.isManual ? "manual" : backup.schedules.join(", "),
    Series: sanitizeLine(backup.series),
    Size: backup.isEmpty ? "empty" : printDecimalBytes(backup.sizeBytes),
    Stack: sanitizeLine(backup.stack),
    Status: backup.isDamaged ? "damaged" : "ok",
    Volume: backup.volume === "" ? CLUSTER_STATE : backup.volume,
  };
}

function scheduleRow(state: BackupState, nowMs: number): Row {
  const { startedAtMs, succeededAtMs, volume } = state;
  const { keep, times } = printSchedules(state);
  const nextAtMs = nextAttemptAtMs(state);
  const next = nextAtMs === undefined ? "" : nextTime(nextAtMs, nowMs);
  return {
    Destination: state.destinationName,
    Error: sanitizeLine(backupErrorOf(state)),
    Keep: keep,
    LastBackup: lastTime(succeededAtMs, nowMs),
    LastBackupID: shortBackupId(state.snapshotId),
    NextRun: startedAtMs === 0 ? next : "running",
    Schedule: times || "none",
    Services: state.services.join(","),
    Status: backupHealthOf(state, nowMs),
    Volume: volume === "" ? CLUSTER_STATE : volume,
  };
}
