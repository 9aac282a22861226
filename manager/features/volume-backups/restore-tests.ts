// Starts, schedules and cancels restore tests. Their pass does the rest, so they continue without the caller.

import { equalValues } from "../../../proto/base/equal.ts";
import { exhausted, invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning, reworded } from "../../../proto/base/warning.ts";
import type { SetBackupScheduleResponse } from "../../../proto/gen/backup-control.ts";
import { RestoreTestSpec } from "../../../proto/gen/backup-specs.ts";
import type { RestoreTestRequest, StartRestoreTestResponse } from "../../../proto/gen/restore-tests.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { NormalizedRestoreTest } from "../../../proto/model/volume/objects.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { createJob } from "../../mechanisms/volumes/jobs.ts";
import { commandOwnerOf } from "../../mechanisms/volumes/restore-tests/command.ts";
import { planTest, testsRunningOn } from "../../mechanisms/volumes/restore-tests/plan.ts";
import { type TestKey, cancelTest, findTest, newTest, putTest } from "../../mechanisms/volumes/restore-tests/runs.ts";
import {
  backupStateOf,
  hasAdminSchedule,
  serviceScheduleOf,
  withSchedule,
} from "../../mechanisms/volumes/restore-tests/schedules.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import { checkTestCommand, checkTestSchedule } from "../../mechanisms/validation/restore-tests.ts";
import { chooseBackup, requireChosen } from "./choose.ts";
import { findDestination } from "../../mechanisms/volumes/backups/find-destination.ts";
import type { BackupDeps } from "./types.ts";
import { checkVolumeStart } from "../../mechanisms/volumes/operations/sources.ts";

const RECORDS_MAX = 5_000;
const RUNNING_PER_NODE_MAX = 2;

export async function startRestoreTest(
  deps: BackupDeps,
  request: RestoreTestRequest,
  signal: AbortSignal,
): Promise<StartRestoreTestResponse> {
  const { backupAccess, random, store } = deps;
  const { nodeRef, spec = RestoreTestSpec.create(), volume } = request;
  backupAccess?.requireVolume(store.view(), volume);
  checkVolumeName(volume);
  checkTestCommand({ path: "test", value: spec });
  if (spec.cron !== "") throw invalid("a test that starts now takes no schedule");
  const { backup, warnings } = requireChosen(await chooseBackup(deps, { ...request, followsState: true }, signal));
  return store.update((tx) => {
    const stack = backupAccess?.requireVolume(tx, volume) ?? "";
    const key = { volume, destinationName: backup.destination };
    const test = recordOf(deps, tx, key);
    checkVolumeStart(tx, { kind: "restore-test", volume });
    const isLatest = backup.id === backupStateOf(tx, key)?.snapshotId;
    const isAsScheduled = isLatest && equalValues(spec.command, test.schedule?.command);
    const node = nodeRef === "" ? undefined : findNode(tx, nodeRef);
    const about = { snapshotId: backup.id, isSized: backup.capacityBytes > 0, limits: backupAccess?.limits };
    const plan = planTest(tx, { ...key, ...about, spec, stack, node, isAsScheduled }, () => newId(random));
    backupAccess?.requireTest(tx, plan);
    if (testsRunningOn(tx, plan.node.id) >= RUNNING_PER_NODE_MAX)
      throw exhausted(
        `node ${plan.run.hostname} already runs ${RUNNING_PER_NODE_MAX} restore tests: wait, or choose another with --node`,
      );
    const run = { ...plan.run, author: tx.author };
    putTest(tx, { ...test, running: run });
    createJob(tx, plan.job);
    return { run, warnings };
  });
}

export function scheduleRestoreTest(
  deps: BackupDeps,
  tx: WriteTx,
  request: RestoreTestRequest,
): SetBackupScheduleResponse {
  const { backupRef, nodeRef, spec = RestoreTestSpec.create(), volume } = request;
  checkVolumeName(volume);
  if (backupRef !== "" || nodeRef !== "") throw invalid("a schedule of tests takes neither a backup nor a node");
  const destination = findDestination(tx, request.destination, "--from").name;
  const test = recordOf(deps, tx, { volume, destinationName: destination });
  const other = serviceScheduleOf(tx, test)?.spec.service;
  const ofService =
    other === undefined
      ? []
      : [asWarning("other-schedule", `service ${other} has its own schedule of tests in its stack file`)];
  if (spec.cron === "") {
    if (!hasAdminSchedule(test))
      throw notFound(ofService[0] ?? `volume ${volume} has no schedule of tests for ${destination}`);
    putTest(tx, withSchedule(test, { schedule: undefined, scheduledBy: "" }, tx.atMs));
    return {
      destination,
      nextAtMs: 0,
      warnings: ofService.map((text) => reworded(text, (each) => `${each}, which applies again`)),
    };
  }
  checkTestSchedule({ path: "test", value: spec });
  if (backupStateOf(tx, test) === undefined)
    throw preconditionError(
      `volume ${volume} is not backed up to ${destination}: run "tsswarm volume backup ${volume} --to ${destination}" first`,
    );
  const schedule = { ...spec, service: commandOwnerOf(tx, volume, spec)?.service.spec.name ?? "" };
  const scheduled = withSchedule(test, { schedule, scheduledBy: "" }, tx.atMs);
  putTest(tx, scheduled);
  return {
    destination,
    nextAtMs: scheduled.dueAtMs,
    warnings: ofService.map((text) => reworded(text, (each) => `${each}, which this one overrides`)),
  };
}

export function cancelRestoreTest({ backupAccess }: BackupDeps, tx: WriteTx, volume: string): void {
  backupAccess?.requireVolume(tx, volume);
  checkVolumeName(volume);
  const tests = tx.restoreTests.byVolume(volume).filter(({ running }) => running !== undefined);
  if (tests.length === 0) throw notFound(`volume ${volume} is not being tested`);
  for (const test of tests) {
    backupAccess?.requireTestRun(test.running);
    cancelTest(tx, test, { error: "it was cancelled", isCancelled: true });
  }
}

function recordOf({ random }: BackupDeps, tx: ReadTx, key: TestKey): NormalizedRestoreTest {
  const stored = findTest(tx, key);
  if (stored === undefined && tx.restoreTests.count() >= RECORDS_MAX)
    throw exhausted(`${RECORDS_MAX} volumes already have restore tests: remove unused volumes`);
  return stored ?? newTest(newId(random), key);
}
