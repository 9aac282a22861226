// `volume backups`: lists the backups in the repositories, or the schedules and how they are going.

import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { humanDuration, printDecimalBytes } from "../../../../proto/base/units.ts";
import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import {
  backupErrorOf,
  backupHealthOf,
  nextAttemptAtMs,
  shortBackupId,
} from "../../../../proto/model/volume/backup-health.ts";
import { printRetention } from "../../../../proto/model/volume/backup-schedule.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type Context, warn } from "../../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../../format/list.ts";
import { warnAll } from "../cluster.ts";
import { subjectOf } from "./progress.ts";

export interface BackupListOptions extends ListOptions {
  readonly clusterState?: boolean;
  readonly from?: string;
  readonly schedules?: boolean;
  readonly trunc: boolean;
}

const CLUSTER_STATE = "(cluster state)";

const BACKUP_COLUMNS: Columns = [
  ["ID", "ID"],
  ["VOLUME", "Volume"],
  ["CREATED", "CreatedAt"],
  ["SIZE", "Size"],
  ["NODE", "Node"],
  ["DESTINATION", "Destination"],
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
  printList(context, { rows, columns: BACKUP_COLUMNS, id: "ID" }, options);
  warnAll(context, warnings);
  for (const error of errors) warn(context, error);
  if (errors.length > 0) context.exit(1);
}

export function ago(atMs: number, nowMs: number): string {
  return `${humanDuration(Math.max(0, nowMs - atMs))} ago`;
}

function backupRow(backup: ListedBackup, { trunc }: BackupListOptions): Row {
  return {
    CreatedAt: new Date(backup.createdAtMs).toISOString().replace(/\.\d+/, ""),
    Destination: backup.destination,
    ID: trunc ? shortBackupId(backup.id) : backup.id,
    Node: sanitizeLine(backup.node),
    Own: backup.isOwn,
    Size: backup.isEmpty ? "empty" : printDecimalBytes(backup.sizeBytes),
    Stack: sanitizeLine(backup.stack),
    Volume: backup.volume === "" ? CLUSTER_STATE : backup.volume,
  };
}

function scheduleRow(state: BackupState, nowMs: number): Row {
  const { crons, startedAtMs, succeededAtMs, volume } = state;
  const nextAtMs = nextAttemptAtMs(state);
  const next =
    nextAtMs === undefined ? "" : nextAtMs <= nowMs ? "now" : `in ${humanDuration(nextAtMs - nowMs).toLowerCase()}`;
  return {
    Destination: state.destinationName,
    Error: sanitizeLine(backupErrorOf(state)),
    Keep: crons.length === 0 ? "" : printRetention(state.keep),
    LastBackup: succeededAtMs === 0 ? "never" : ago(succeededAtMs, nowMs),
    LastBackupID: shortBackupId(state.snapshotId),
    NextRun: startedAtMs === 0 ? next : "running",
    Schedule: crons.length === 0 ? "none" : crons.join(", "),
    Services: state.services.join(","),
    Status: backupHealthOf(state, nowMs),
    Volume: volume === "" ? CLUSTER_STATE : volume,
  };
}
