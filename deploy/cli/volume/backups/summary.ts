// `volume backups --summary` and `--tests`: when each volume was last backed up and tested.

import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import type { BackupSummary, RestoreTest } from "../../../../proto/gen/restore-tests.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { restoreTestStatusOf, testedAtMs } from "../../../../proto/model/volume/restore-test.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { Context } from "../../context.ts";
import { type Columns, type Row, printList } from "../../format/list.ts";
import { type BackupListOptions, lastTime, nextTime } from "./list.ts";
import { subjectOf } from "./progress.ts";

const SUMMARY_COLUMNS: Columns = [
  ["VOLUME", "Volume"],
  ["LAST BACKUP", "LastBackup"],
  ["LAST TEST", "LastTest"],
  ["STATUS", "Status"],
];
const TEST_COLUMNS: Columns = [
  ["VOLUME", "Volume"],
  ["DESTINATION", "Destination"],
  ["SCHEDULE", "Schedule"],
  ["LAST PASSED", "LastPassed"],
  ["NEXT RUN", "NextRun"],
  ["STATUS", "Status"],
  ["ERROR", "Error"],
];

export async function listSummaries(
  context: Context,
  name: string | undefined,
  options: BackupListOptions,
): Promise<void> {
  const request = { volume: subjectOf(name, options), destination: options.from ?? "" };
  const control = await context.control();
  const { summaries } = await collectPages(control.listBackupSummaries(request, { signal: context.signal }));
  const nowMs = context.now();
  const list =
    options.tests === true
      ? { columns: TEST_COLUMNS, rows: summaries.flatMap(({ tests }) => tests).map((test) => testRow(test, nowMs)) }
      : { columns: SUMMARY_COLUMNS, rows: summaries.map((summary) => summaryRow(summary, nowMs)) };
  printList(context, { ...list, id: "Volume" }, options);
}

function summaryRow(summary: BackupSummary, nowMs: number): Row {
  return {
    LastBackup: lastTime(summary.backedUpAtMs, nowMs),
    LastTest: lastTime(summary.testedAtMs, nowMs),
    Status: summary.status,
    Volume: summary.volume,
  };
}

function testRow(test: RestoreTest, nowMs: number): Row {
  const { dueAtMs, ended, failed, passed, running, schedule } = test;
  return {
    Command: sanitizeLine(schedule?.command.join(" ") ?? ""),
    Destination: test.destinationName,
    Error: sanitizeLine(failed?.error ?? ""),
    LastPassed: lastTime(testedAtMs(test), nowMs),
    LastPassedID: shortBackupId(passed?.snapshotId ?? ""),
    NextRun: schedule === undefined || running !== undefined ? "" : nextTime(dueAtMs, nowMs),
    Node: sanitizeLine((running ?? ended)?.hostname ?? ""),
    Schedule: schedule === undefined ? "none" : `${schedule.cron} ${schedule.timeZone}`.trim(),
    Service: schedule?.service ?? "",
    Status: restoreTestStatusOf(test),
    Volume: test.volume,
  };
}
