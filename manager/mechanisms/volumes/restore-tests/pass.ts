// Starts the restore tests that are due, and records the results of all tests.
// Invariant: it writes only RestoreTests and their jobs, so a test never affects a volume or a task.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { RestoreTestSpec } from "../../../../proto/gen/backup-specs.ts";
import { RestoreTestRun } from "../../../../proto/gen/restore-tests.ts";
import { pausesBackups } from "../../../../proto/model/recovery.ts";
import type { NormalizedRestoreTest } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, earlier } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { failureOf, jobDeadline } from "../backups/jobs.ts";
import { currentCopies } from "../backups/source.ts";
import { createJob, hasSucceeded, removeJobsOf } from "../jobs.ts";
import { type TestPlan, planTest, testsRunningOn } from "./plan.ts";
import { putTest, withResult } from "./runs.ts";
import { backupStateOf, hasAdminSchedule, rescheduled, serviceScheduleOf } from "./schedules.ts";
import { volumeBlocker } from "../operations/sources.ts";
import { SCHEDULE_AUTHOR } from "../../../operations/source.ts";

/** Scheduled tests wait while this many run, or any on their node. */
const RUNNING_MAX = 4;
/** How long a scheduled test waits for an obstacle to go away, such as a node that has yet to find a new leader. */
const OBSTACLE_MS = 5 * 60_000;
/** How long a result is stored at least, if its volume or destination is gone. */
const ENDED_MS = 3_600_000;

const WATCHED_KINDS: ReadonlySet<string> = new Set(["backupDestination", "cluster", "node", "volume", "volumeJob"]);

interface Step {
  readonly tx: WriteTx;
  readonly now: UnixMs;
  readonly stalls: Stalls;
  readonly limit: number;
  readonly newId: NewId;
}

export class RestoreTestPass implements Pass {
  readonly name = "restore tests";
  readonly #newId: NewId;
  #haveSchedulesChanged = false;
  #isDirty = false;
  #nextAtMs: UnixMs | null = null;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind, object, old }: StoreEvent): void {
    this.#haveSchedulesChanged ||=
      kind === "service"
        ? (object.spec.backups ?? old?.spec.backups) !== undefined
        : kind === "backupState" || kind === "restoreTest";
    this.#isDirty ||= this.#haveSchedulesChanged || WATCHED_KINDS.has(kind);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    if (!this.#isDirty && now < (this.#nextAtMs ?? Infinity)) return this.#nextAtMs;
    for (const test of this.#haveSchedulesChanged ? rescheduled(tx, now, this.#newId) : []) {
      if (!tx.fits(limit, [test])) return now;
      putTest(tx, test);
    }
    this.#haveSchedulesChanged = false;
    const step = { tx, now, stalls, limit, newId: this.#newId };
    const times: (UnixMs | null)[] = [];
    for (const test of tx.restoreTests.all().toSorted((a, b) => a.dueAtMs - b.dueAtMs)) {
      const { running, schedule } = test;
      if (!tx.fits(limit - 1, [test])) return now;
      if (running !== undefined) times.push(advance(step, test, running));
      else times.push(schedule === undefined ? expire(step, test) : startIfDue(step, test, schedule));
    }
    this.#isDirty = false;
    this.#nextAtMs = earlier(times);
    return this.#nextAtMs;
  }
}

function advance({ now, stalls, tx }: Step, test: NormalizedRestoreTest, running: RestoreTestRun): UnixMs {
  const [job] = tx.volumeJobs.byOwner(running.id);
  const end = (error: string): UnixMs => {
    removeJobsOf(tx, running.id);
    tx.restoreTests.update(
      withResult(test, { ...running, error, endedAtMs: now, warnings: job?.status.warnings ?? [] }),
    );
    return now;
  };
  if (job?.work?.$case !== "restoreTest") return end("it was interrupted: run it again");
  if (hasSucceeded(job)) return end("");
  const deadline = jobDeadline(job, stalls);
  const failure = failureOf(tx, job, { isStalled: now >= deadline });
  return failure === undefined ? deadline : end(failure);
}

function startIfDue(step: Step, test: NormalizedRestoreTest, spec: RestoreTestSpec): UnixMs | null {
  const { limit, now, stalls, tx } = step;
  if (now < test.dueAtMs) return test.dueAtMs;
  if (mustWait(tx, test)) return null;
  const stack = hasAdminSchedule(test) ? "" : (serviceScheduleOf(tx, test)?.stack ?? "");
  const plan = planOrObstacle(step, test, { spec, stack });
  if (typeof plan === "string") {
    const deadline = stalls.deadline({ fromMs: test.dueAtMs, limitMs: OBSTACLE_MS });
    if (now < deadline) return deadline;
    const run = RestoreTestRun.create({ id: step.newId(), isAsScheduled: true, stack, error: plan, endedAtMs: now });
    tx.restoreTests.update(withResult(test, run));
    return now;
  }
  if (testsRunningOn(tx, plan.node.id) > 0) return null;
  if (!tx.fits(limit, [test, plan.job])) return now;
  createJob(tx, plan.job);
  tx.restoreTests.update({ ...test, running: { ...plan.run, author: SCHEDULE_AUTHOR } });
  return now;
}

/** A test waits for a backup that is in progress, and for the first scheduled one, which has its own alerts. */
function mustWait(tx: ReadTx, test: NormalizedRestoreTest): boolean {
  if (volumeBlocker(tx, { kind: "restore-test", volume: test.volume, isAutomatic: true }) !== undefined) return true;
  if (pausesBackups(tx, test.volume)) return true;
  const state = backupStateOf(tx, test);
  if (state !== undefined && state.snapshotId === "" && state.dueAtMs !== 0) return true;
  // Placing the test reads all tasks, so the usual outcome is checked first.
  if (currentCopies(tx, test.volume).some(({ nodeId }) => testsRunningOn(tx, nodeId) > 0)) return true;
  return tx.volumeJobs.all().filter(({ work }) => work?.$case === "restoreTest").length >= RUNNING_MAX;
}

function planOrObstacle(
  { newId, tx }: Step,
  { destinationName, volume }: NormalizedRestoreTest,
  schedule: { readonly spec: RestoreTestSpec; readonly stack: string },
): TestPlan | string {
  const snapshotId = backupStateOf(tx, { destinationName, volume })?.snapshotId ?? "";
  if (snapshotId === "") return `it has no backup: run "tsswarm volume backup ${volume} --to ${destinationName}"`;
  try {
    return planTest(tx, { ...schedule, destinationName, volume, snapshotId, isAsScheduled: true }, newId);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return error.message;
  }
}

/**
 * Removes an unscheduled test that is no longer of use. For a removed volume, a passed test stays for as long as its
 * backups are recorded, but a failed one is removed so that its alert ends.
 */
function expire({ now, tx }: Step, test: NormalizedRestoreTest): UnixMs | null {
  const { destinationName, ended, failed, passed, volume } = test;
  const isKnown =
    tx.volumes.byName(volume).length > 0 || (failed === undefined && backupStateOf(tx, test) !== undefined);
  if (isKnown && (passed ?? failed) !== undefined && tx.backupDestinations.byName(destinationName).length > 0)
    return null;
  if (ended !== undefined && now < ended.endedAtMs + ENDED_MS) return ended.endedAtMs + ENDED_MS;
  tx.restoreTests.remove(test.id);
  return null;
}
