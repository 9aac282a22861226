// Tests task status reporting: the latest status per task, urgent ones immediately, others in batches, and none lost.

import assert from "node:assert/strict";
import { test } from "node:test";
import { StatusReporter } from "../../../agent/status-reporter.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { TaskStatusUpdate } from "../../../proto/gen/dispatcher.ts";
import { TaskStatus } from "../../../proto/gen/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { ManualClock, settled } from "../../support/time/manual-clock.ts";

const running = TaskStatus.create({ state: TaskState.RUNNING });
const failed = TaskStatus.create({ state: TaskState.FAILED });
const ready = TaskStatus.create({ state: TaskState.READY });

function begin(
  reporter: StatusReporter,
  failure?: SwarmError,
): {
  readonly batches: (readonly TaskStatusUpdate[])[];
  readonly stop: () => Promise<void>;
  readonly over: Promise<unknown>;
} {
  const batches: (readonly TaskStatusUpdate[])[] = [];
  const abort = new AbortController();
  const send = (updates: readonly TaskStatusUpdate[]): Promise<void> => {
    if (failure !== undefined) return Promise.reject(failure);
    batches.push(updates);
    return Promise.resolve();
  };
  const over = reporter.run(send, abort.signal).catch((error: unknown) => error);
  return {
    batches,
    over,
    stop: async () => {
      abort.abort(new SwarmError("Cancelled", "over"));
      await over;
    },
  };
}

test("a running task is reported immediately, and later statuses are batched for a window", async () => {
  const clock = new ManualClock();
  const reporter = new StatusReporter({ clock });
  const run = begin(reporter);
  reporter.report("a", running);
  await settled();
  assert.equal(run.batches.length, 1);
  reporter.report("a", failed);
  reporter.report("b", running);
  await clock.advance(99);
  assert.equal(run.batches.length, 1);
  await clock.advance(1);
  assert.deepEqual(run.batches[1], [
    { taskId: "a", status: failed },
    { taskId: "b", status: running },
  ]);
  await clock.advance(1_000);
  reporter.report("c", running);
  await settled();
  assert.equal(run.batches.length, 3);
  await run.stop();
  assert.equal(clock.pending, 0);
});

test("a startup step waits one window, and is sent with what follows or alone", async () => {
  const clock = new ManualClock();
  const reporter = new StatusReporter({ clock });
  const run = begin(reporter);
  reporter.report("a", ready);
  await clock.advance(30);
  reporter.report("a", running);
  await settled();
  assert.deepEqual(run.batches, [[{ taskId: "a", status: running }]]);
  await clock.advance(1_000);
  reporter.report("b", ready);
  await clock.advance(99);
  assert.equal(run.batches.length, 1);
  await clock.advance(1);
  assert.deepEqual(run.batches[1], [{ taskId: "b", status: ready }]);
  await run.stop();
  assert.equal(clock.pending, 0);
});

test("a step that fails and is retried is reported immediately", async () => {
  const reporter = new StatusReporter({ clock: new ManualClock() });
  const run = begin(reporter);
  const retried = TaskStatus.create({ state: TaskState.PREPARING, error: "no such image" });
  reporter.report("a", retried);
  await settled();
  assert.deepEqual(run.batches, [[{ taskId: "a", status: retried }]]);
  await run.stop();
});

test("keeps only the latest status of a task while there is no manager", async () => {
  const reporter = new StatusReporter({ clock: new ManualClock() });
  for (let round = 0; round < 1_000; round += 1) reporter.report("a", round % 2 === 0 ? ready : running);
  assert.equal(reporter.pending, 1);
  const run = begin(reporter);
  await settled();
  assert.deepEqual(run.batches, [[{ taskId: "a", status: running }]]);
  await run.stop();
});

test("the next session resends a failed batch, unless a newer status replaced it or the task is gone", async () => {
  const clock = new ManualClock();
  const reporter = new StatusReporter({ clock });
  for (const id of ["a", "b", "c"]) reporter.report(id, ready);
  const first = begin(reporter, new SwarmError("Unavailable", "gone"));
  await clock.advance(100);
  assert.ok((await first.over) instanceof SwarmError);
  reporter.report("a", running);
  reporter.forget("c");
  const second = begin(reporter);
  await settled();
  assert.deepEqual(
    second.batches.flat().sort((x, y) => x.taskId.localeCompare(y.taskId)),
    [
      { taskId: "a", status: running },
      { taskId: "b", status: ready },
    ],
  );
  await second.stop();
});

test("after connecting again, reports the statuses that the manager lacks", async () => {
  const clock = new ManualClock();
  const reporter = new StatusReporter({ clock });
  for (const id of ["stored", "outdated", "unknown"]) reporter.report(id, running);
  const first = begin(reporter);
  await settled();
  await first.stop();
  assert.equal(reporter.pending, 0);
  reporter.repeatMissing([
    { id: "stored", status: TaskStatus.decode(TaskStatus.encode(running).finish()) },
    { id: "outdated", status: ready },
  ]);
  const second = begin(reporter);
  await settled();
  assert.deepEqual(second.batches, [["outdated", "unknown"].map((taskId) => ({ taskId, status: running }))]);
  await second.stop();
});

test("a batch stays below the manager's size limit", async () => {
  const clock = new ManualClock();
  const reporter = new StatusReporter({ clock });
  const long = TaskStatus.create({ state: TaskState.REJECTED, error: "x".repeat(1_000) });
  for (let index = 0; index < 3_000; index += 1) reporter.report(`task-${index}`, long);
  const run = begin(reporter);
  await clock.advance(1_000);
  assert.ok(run.batches.length > 2);
  assert.equal(run.batches.flat().length, 3_000);
  await run.stop();
});
