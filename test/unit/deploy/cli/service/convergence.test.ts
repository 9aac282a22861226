// Tests when waiting for a service ends, and the progress shown meanwhile.

import assert from "node:assert/strict";
import { test } from "node:test";
import { serviceProgress } from "../../../../../deploy/client/operations/service/progress/convergence.ts";
import { Meta, Service, Task, TaskStatus, UpdateStatus, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import {
  type NormalizedService,
  type NormalizedTask,
  normalizeService,
  normalizeTask,
} from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { because } from "../../../../../proto/base/reason.ts";

function service(replicas: number, update?: UpdateStatus): NormalizedService {
  const spec = ServiceSpec.create({ name: "web", mode: { $case: "replicated", value: { replicas } } });
  return normalizeService(
    Service.create({ id: "s", spec, specVersion: 5, ...(update === undefined ? {} : { updateStatus: update }) }),
  );
}

function task(
  slot: number,
  state: TaskState,
  more: { error?: string; desired?: TaskState; specVersion?: number; madeAt?: number } = {},
): NormalizedTask {
  return normalizeTask(
    Task.create({
      id: `${slot}-${more.madeAt ?? 0}`,
      serviceName: "web",
      slot,
      specVersion: more.specVersion ?? 5,
      meta: Meta.create({ createdAtMs: more.madeAt ?? 0 }),
      desiredState: more.desired ?? TaskState.RUNNING,
      status: TaskStatus.create({ state, error: more.error ?? "", atMs: 100 }),
    }),
  );
}

test("a service has converged when the desired number of slots are running", () => {
  const tasks = [task(1, TaskState.RUNNING), task(2, TaskState.RUNNING)];
  assert.equal(serviceProgress(service(2), tasks, 0).outcome.kind, "converged");
  assert.equal(serviceProgress(service(3), tasks, 0).outcome.kind, "waiting");
});

test("tasks of an older spec do not count", () => {
  const view = serviceProgress(service(1), [task(1, TaskState.RUNNING, { specVersion: 4 })], 0);
  assert.deepEqual([view.running, view.outcome.kind], [0, "waiting"]);
});

test("waits for an update in progress even if all tasks are running", () => {
  const updating = UpdateStatus.create({ state: UpdateStatus_State.UPDATING });
  const { outcome } = serviceProgress(service(1, updating), [task(1, TaskState.RUNNING)], 0);
  assert.deepEqual(outcome, { kind: "converged", isOver: false });
  const dead = task(1, TaskState.REJECTED, { error: "No such image: web:9", desired: TaskState.SHUTDOWN });
  assert.equal(
    serviceProgress(service(1, updating), [dead], 0).outcome.kind,
    "waiting",
    "what fails is the update's to judge",
  );
});

test("a paused update ends the wait with its message, and one held at its canary is a success", () => {
  const paused = (state: UpdateStatus_State, canary = 0): unknown =>
    serviceProgress(service(1, UpdateStatus.create({ state, canary, message: "because" })), [], 0).outcome;
  assert.deepEqual(paused(UpdateStatus_State.PAUSED), { kind: "failed", reason: "service update paused: because" });
  assert.deepEqual(paused(UpdateStatus_State.ROLLBACK_PAUSED), {
    kind: "failed",
    reason: "service rollback paused: because",
  });
  assert.deepEqual(paused(UpdateStatus_State.PAUSED, 1), { kind: "held", message: "because" });
});

test("a canary that failed is a failure", () => {
  const message = "update paused due to failure or early termination of task t1";
  const status = UpdateStatus.create({ state: UpdateStatus_State.PAUSED, canary: 1, message, reason: message });
  assert.deepEqual(serviceProgress(service(1, status), [], 0).outcome, {
    kind: "failed",
    reason: `service update paused: ${message}`,
  });
});

test("an update that completed without a slot ends the wait as a failure, but not the wait for a later change", () => {
  const message = "update completed except for web.1, which cannot be updated now";
  const left = service(
    1,
    UpdateStatus.create({
      state: UpdateStatus_State.COMPLETED,
      completedAtMs: 10,
      message,
      why: because("slots-skipped"),
    }),
  );
  const waiting = task(1, TaskState.PENDING, { error: "no suitable node" });
  assert.deepEqual(serviceProgress(left, [waiting], 5).outcome, {
    kind: "failed",
    reason: `${message}\n  web.1: no suitable node`,
  });
  assert.equal(serviceProgress(left, [], 20).outcome.kind, "waiting");
});

test("a slot shows why its last attempt ended while the next one waits", () => {
  const failed = task(1, TaskState.FAILED, { error: "task: non-zero exit (1)", desired: TaskState.SHUTDOWN });
  const next = task(1, TaskState.READY, { madeAt: 5 });
  assert.equal(serviceProgress(service(1), [failed, next], 0).slots[0]?.text, "task: non-zero exit (1)");
});

test("a process that repeatedly exits successfully ends the wait with a suggestion", () => {
  const ended = [1, 2, 3].map((madeAt) => task(1, TaskState.COMPLETE, { desired: TaskState.SHUTDOWN, madeAt }));
  const next = task(1, TaskState.RUNNING, { madeAt: 9 });
  assert.equal(serviceProgress(service(1), [...ended.slice(1), next], 0).outcome.kind, "converged");
  const { outcome } = serviceProgress(service(1), [...ended, next], 0);
  assert.match(outcome.kind === "failed" ? outcome.reason : outcome.kind, /exits every time .* replicated-job/);
  assert.equal(
    serviceProgress(service(1), [...ended, next], 200).outcome.kind,
    "converged",
    "what was before is no reason",
  );
});

test("no task state overflows its progress bar", () => {
  for (const state of [TaskState.RUNNING, TaskState.COMPLETE, TaskState.SHUTDOWN, TaskState.ORPHANED]) {
    const [slot] = serviceProgress(service(1), [task(1, state)], 0).slots;
    assert.equal(slot?.done, 1);
  }
});

test("three failures of a slot, or one without a replacement, end the wait with the reason", () => {
  const dead = (madeAt: number): NormalizedTask =>
    task(1, TaskState.REJECTED, { error: "No such image: web:9", desired: TaskState.SHUTDOWN, madeAt });
  const alive = task(1, TaskState.READY, { madeAt: 9 });
  assert.equal(serviceProgress(service(1), [dead(1), dead(2), alive], 0).outcome.kind, "waiting");
  const failed = { kind: "failed", reason: "task web.1: No such image: web:9" };
  assert.deepEqual(serviceProgress(service(1), [dead(1), dead(2), dead(3), alive], 0).outcome, failed);
  assert.deepEqual(serviceProgress(service(1), [dead(1)], 0).outcome, failed);
});

test("a task that succeeded and is not restarted ends the wait immediately", () => {
  const ended = task(1, TaskState.COMPLETE, { desired: TaskState.SHUTDOWN });
  const next = task(1, TaskState.READY, { madeAt: 5 });
  assert.equal(serviceProgress(service(1), [ended, next], 0).outcome.kind, "waiting");
  assert.deepEqual(serviceProgress(service(1), [ended], 200).outcome, {
    kind: "failed",
    reason:
      "task web.1 exited and its restart policy does not restart it; use --mode replicated-job for tasks that run to completion",
  });
});

test("failures from before the wait began do not count", () => {
  const old = task(1, TaskState.FAILED, { error: "old", desired: TaskState.SHUTDOWN });
  assert.equal(serviceProgress(service(1), [old], 200).outcome.kind, "waiting");
});

test("rows are numbered from one whatever the slot numbers, and show progress", () => {
  const tasks = [task(7, TaskState.RUNNING), task(2, TaskState.PREPARING)];
  const { slots, summary } = serviceProgress(service(2), tasks, 0);
  assert.deepEqual(
    slots.map(({ label, text }) => [label, text]),
    [
      ["1/2", "preparing"],
      ["2/2", "running"],
    ],
  );
  assert.equal(slots[1]?.done, 1);
  assert.deepEqual(summary, ["overall progress: 1 out of 2 tasks"]);
});
