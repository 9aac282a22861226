// Statuses that were stored without reasons get them from their texts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { STATUS_REASONS } from "../../../../../manager/lifecycle/migrations/status-reasons.ts";
import { type Reason, because } from "../../../../../proto/base/reason.ts";
import { TaskStatus, UpdateStatus } from "../../../../../proto/gen/objects.ts";
import { hasLeftCluster } from "../../../../../proto/model/monitoring/conditions.ts";
import { stopNote, stoppedByFailures } from "../../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { isStoppedByHost } from "../../../../../proto/model/task/status.ts";
import { addCluster, addNode, addService, addTask, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

function migrated(kind: keyof typeof STATUS_REASONS.changes, object: object): { why?: Reason; status?: TaskStatus } {
  return STATUS_REASONS.changes[kind]?.(object as never, undefined as never) as never;
}

test("a stored state keeps its meaning", async () => {
  const store = memoryStore(new ManualClock());
  await addCluster(store);
  await addNode(store, "n1");
  await addService(store, "s1");
  await addTask(store, "t1");
  await store.update((tx) => {
    for (const cluster of tx.clusters.all()) tx.clusters.update({ ...cluster, migratedLevel: undefined });
    for (const node of tx.nodes.all())
      tx.nodes.update({ ...node, status: { ...node.status, message: "the node has left the cluster" } });
    const updateStatus = UpdateStatus.create({ reason: "update paused after its canary of 1 task" });
    for (const service of tx.services.all()) tx.services.update({ ...service, updateStatus });
    const status = TaskStatus.create({ state: TaskState.SHUTDOWN, message: "node shutdown" });
    for (const task of tx.tasks.all()) tx.tasks.update({ ...task, status });
  });
  await migrateState(store);
  const { nodes, services, tasks } = store.view();
  assert.equal(hasLeftCluster(nodes.get("n1")?.status ?? assert.fail()), true);
  assert.equal(isStoppedByHost(tasks.get("t1")?.status ?? assert.fail()), true);
  const update = services.get("s1")?.updateStatus ?? assert.fail();
  assert.deepEqual([stoppedByFailures(update), stopNote(update).shown], [false, update.reason]);
});

test("a task gets the reason of its message or its error, and keeps one that it has", () => {
  const { FAILED, ORPHANED, PENDING, PREPARING } = TaskState;
  for (const [status, code] of [
    [{ state: PENDING, error: "no suitable node (1 node not available for new tasks)" }, "no-suitable-node"],
    [{ state: PENDING, error: "volume data on w1 is a replica" }, "volume-obstacle"],
    [{ state: PENDING, error: "bind mount /srv may still be in use on w1" }, "volume-obstacle"],
    [{ state: PENDING, error: "it is waiting for the move of volume data" }, undefined],
    [{ state: PENDING, error: "volume data is moving", why: because("other") }, "other"],
    [{ state: PREPARING, message: "pulling the image", error: "timeout" }, "pulling"],
    [{ state: PREPARING, message: "pulling the image: 1MB of 2MB" }, "pull-progress"],
    [{ state: FAILED, error: "the container was lost: its shim is gone and left no exit record" }, "container-lost"],
    [{ state: FAILED, error: "task: non-zero exit (137): killed by signal 9 (SIGKILL)" }, "exited"],
    [{ state: FAILED, error: "task: non-zero exit (1): hunter2" }, undefined],
    [{ state: ORPHANED, message: "the task ended after the restored backup was made" }, "ended-since-backup"],
  ] as const)
    assert.equal(
      migrated("task", { status: TaskStatus.create(status) }).status?.why?.code,
      code,
      JSON.stringify(status),
    );
});

test("deployments, their steps and moves get reasons", () => {
  for (const [text, code] of [
    ["cancelled by root", "cancelled"],
    ["ci (user) is removing the stack", "stack-removed"],
    ["service web: update paused due to failure or early termination of task abc1", "task-failed"],
    ["cancelled by ci\nrollback paused due to failure or early termination of task abc1", "cancelled"],
    ["service web: update paused after its canary of 1 task\nearly termination of task abc1", "canary-held"],
    ["rollback completed except for web.1, which cannot be updated now", "slots-skipped"],
    ["", undefined],
  ] as const) {
    assert.equal(migrated("deployment", { reason: text }).why?.code, code, text);
    assert.equal(migrated("deploymentStep", { message: text }).why?.code, code, text);
  }
  assert.deepEqual(migrated("volumeMove", { error: "it was cancelled" }).why, because("cancelled"));
});

test("viewers see only the texts that quote nothing", () => {
  const fields = (reason: string): unknown => migrated("deployment", { reason }).why?.fields;
  assert.deepEqual(fields("update completed"), { shown: "update completed" });
  assert.deepEqual(fields("update paused due to failure or early termination of task abc1: password=hunter2"), {
    taskId: "abc1",
    shown: "<hidden>",
  });
  assert.deepEqual(fields("cancelled by ci\nfailed: password=hunter2"), { shown: "<hidden>" });
});
