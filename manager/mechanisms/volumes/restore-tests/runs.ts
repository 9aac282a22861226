// The transitions of a RestoreTest: a run starts, then passes, fails or is cancelled.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { RestoreTest, type RestoreTestRun } from "../../../../proto/gen/restore-tests.ts";
import { withMeta } from "../../../../proto/model/service/stack.ts";
import { nextBackupAtMs } from "../../../../proto/model/volume/backup-schedule.ts";
import type { NormalizedRestoreTest } from "../../../../proto/model/volume/objects.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { removeJobsOf } from "../jobs.ts";

/** A first failure may be a network problem, so the test is repeated once. */
const RETRY_MS = 3_600_000;

export type TestKey = Pick<RestoreTest, "destinationName" | "volume">;

export function findTest(tx: ReadTx, { destinationName, volume }: TestKey): NormalizedRestoreTest | undefined {
  return tx.restoreTests.byVolume(volume).find((test) => test.destinationName === destinationName);
}

export function findTestRun(tx: ReadTx, id: string): RestoreTestRun | undefined {
  const runs = tx.restoreTests.all().flatMap(({ ended, failed, passed, running }) => [running, ended, passed, failed]);
  return runs.find((run) => run?.id === id);
}

export function newTest(id: string, { destinationName, volume }: TestKey): NormalizedRestoreTest {
  return withMeta(RestoreTest.create({ id, destinationName, volume }));
}

export function putTest(tx: WriteTx, test: NormalizedRestoreTest): void {
  if (tx.restoreTests.get(test.id) === undefined) tx.restoreTests.create(test);
  else tx.restoreTests.update(test);
}

/** The first scheduled time after `now`, or 0. Missed times are not made up. */
export function nextTestAtMs({ schedule }: Pick<RestoreTest, "schedule">, now: UnixMs): UnixMs {
  return schedule === undefined ? 0 : nextBackupAtMs(schedule, now);
}

/**
 * Records a run that has ended. While the scheduled test is failing, a manual run with another backup or command
 * neither clears that failure nor replaces it.
 */
export function withResult(test: NormalizedRestoreTest, ended: RestoreTestRun): NormalizedRestoreTest {
  const { endedAtMs, error, isAsScheduled } = ended;
  const wasFailing = test.failed?.isAsScheduled === true && test.schedule !== undefined;
  const failure = error === "" ? undefined : ended;
  const retryAtMs = failure === undefined || wasFailing ? Infinity : endedAtMs + RETRY_MS;
  return {
    ...test,
    running: undefined,
    ended,
    passed: failure === undefined ? ended : test.passed,
    failed: wasFailing && !isAsScheduled ? test.failed : failure,
    dueAtMs: isAsScheduled ? Math.min(nextTestAtMs(test, endedAtMs), retryAtMs) : test.dueAtMs,
  };
}

/** Ends the run in progress without a result. The node then removes its container and its scratch copy. */
export function cancelTest(
  tx: WriteTx,
  test: NormalizedRestoreTest,
  ending: Pick<RestoreTestRun, "error" | "isCancelled">,
): void {
  const { running } = test;
  if (running === undefined) return;
  removeJobsOf(tx, running.id);
  const dueAtMs = running.isAsScheduled ? nextTestAtMs(test, tx.atMs) : test.dueAtMs;
  tx.restoreTests.update({
    ...test,
    running: undefined,
    ended: { ...running, ...ending, endedAtMs: tx.atMs },
    dueAtMs,
  });
}
