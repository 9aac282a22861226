// Copies the services' schedules of restore tests into the RestoreTests.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { RestoreTestSpec } from "../../../../proto/gen/backup-specs.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import type { RestoreTest } from "../../../../proto/gen/restore-tests.ts";
import type { NormalizedRestoreTest } from "../../../../proto/model/volume/objects.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type TestKey, findTest, newTest, nextTestAtMs } from "./runs.ts";

interface ServiceSchedule {
  /** It names the service itself. */
  readonly spec: RestoreTestSpec;
  /** The stack that the backup must be of, or empty for any. */
  readonly stack: string;
}

export function backupStateOf(tx: ReadTx, { destinationName, volume }: TestKey): BackupState | undefined {
  return tx.backupStates.byVolume(volume).find((state) => state.destinationName === destinationName);
}

/** If several services have one, the first applies. */
export function serviceScheduleOf(tx: ReadTx, key: TestKey): ServiceSchedule | undefined {
  for (const { schedule, service, stack } of backupStateOf(tx, key)?.schedules ?? [])
    if (schedule?.test !== undefined) return { spec: { ...schedule.test, service }, stack };
  return undefined;
}

export function hasAdminSchedule({ schedule, scheduledBy }: RestoreTest): boolean {
  return schedule !== undefined && scheduledBy === "";
}

/** Yields the records that must be written. The caller stores each before it takes the next. */
export function* rescheduled(tx: ReadTx, now: UnixMs, newId: NewId): Generator<NormalizedRestoreTest> {
  for (const key of [...tx.restoreTests.all(), ...tx.backupStates.all()]) {
    const test = findTest(tx, key);
    const schedule = serviceScheduleOf(tx, key)?.spec;
    if (equalValues(schedule, test?.schedule) || (test !== undefined && hasAdminSchedule(test))) continue;
    yield withSchedule(test ?? newTest(newId(), key), { schedule, scheduledBy: schedule?.service ?? "" }, now);
  }
}

export function withSchedule(
  test: NormalizedRestoreTest,
  change: Pick<RestoreTest, "schedule" | "scheduledBy">,
  now: UnixMs,
): NormalizedRestoreTest {
  return { ...test, ...change, dueAtMs: nextTestAtMs(change, now) };
}
