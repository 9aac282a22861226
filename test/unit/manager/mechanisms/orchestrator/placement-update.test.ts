// Tests that a placement change is a normal update, which moves tasks according to the update config. A node change, in
// contrast, evicts ineligible tasks at once.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { ServiceSpec, UpdateConfig, UpdateConfig_Order } from "../../../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../../../proto/model/task/state.ts";
import type { ReadTx } from "../../../../../manager/persistence/store/tx.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

type Mode = NormalizedServiceSpec["mode"];

const GLOBAL: Mode = { $case: "global", value: {} };

/** Four nodes, n1 and n2 in zone a; the service runs without any constraint. */
function web(mode: Mode, update: Partial<UpdateConfig> = {}): FakeCluster {
  const fake = new FakeCluster();
  for (const id of ["n1", "n2", "n3", "n4"]) {
    fake.addNode(id);
    label(fake, id, id < "n3" ? "a" : "b");
  }
  const config = { ...UpdateConfig.create(), monitorMs: 0, ...update };
  fake.createService(
    "s1",
    normalizeServiceSpec({ ...ServiceSpec.create({ name: "web" }), mode, update: config, rollback: config }),
  );
  fake.settle();
  return fake;
}

function replicated(replicas: number): Mode {
  return { $case: "replicated", value: { replicas } };
}

function label(fake: FakeCluster, id: string, zone: string): void {
  fake.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, labels: { zone } } }));
}

function constrained(...constraints: readonly string[]): (spec: NormalizedServiceSpec) => NormalizedServiceSpec {
  return (before) => ({
    ...before,
    task: { ...before.task, placement: { ...before.task.placement, constraints: [...constraints] } },
  });
}

function nodes(fake: FakeCluster): readonly string[] {
  return fake
    .running("s1")
    .map((task) => task.nodeId)
    .sort();
}

function runningIn(view: ReadTx): number {
  return view.tasks.byService("s1").filter(({ status }) => status.state === TaskState.RUNNING).length;
}

test("a constraint that no node meets stops no task", () => {
  const fake = web(replicated(3));
  fake.updateService("s1", constrained("node.labels.zone==x"));
  for (let round = 0; round < 20; round += 1) if (!fake.run()) fake.step();
  assert.equal(fake.running("s1").length, 3);
  fake.newLeader();
  for (let round = 0; round < 20; round += 1) if (!fake.run()) fake.step();
  assert.equal(fake.running("s1").length, 3, "a new leader takes none down");
  assert.match(fake.service("s1").updateStatus?.message ?? "", /web\.\d is not running yet: no suitable node \(/);
  fake.updateService("s1", constrained());
  fake.settle();
  assert.equal(fake.running("s1").length, 3);
});

test("tasks move to satisfy a new constraint in the update's order, and those that satisfy it stay", () => {
  for (const order of [UpdateConfig_Order.STOP_FIRST, UpdateConfig_Order.START_FIRST]) {
    const fake = web(replicated(4), { order });
    const stay = fake.running("s1").filter(({ nodeId }) => nodeId < "n3");
    let least = Infinity;
    fake.afterRun = (view) => (least = Math.min(least, runningIn(view)));
    fake.updateService("s1", constrained("node.labels.zone==a"));
    fake.settle();
    assert.deepEqual(nodes(fake), ["n1", "n1", "n2", "n2"]);
    assert.equal(least, order === UpdateConfig_Order.START_FIRST ? 4 : 3);
    assert.ok(stay.every(({ id }) => fake.running("s1").some((task) => task.id === id)));
    assert.equal(fake.service("s1").updateStatus?.state, UpdateStatus_State.COMPLETED);
  }
});

test("a node change evicts ineligible tasks at once, even while an update is paused", () => {
  const fake = web(replicated(4));
  fake.updateService("s1", constrained("node.labels.zone==a"));
  fake.settle();
  label(fake, "n1", "b");
  fake.run();
  assert.ok(fake.wanted("s1").every(({ nodeId }) => nodeId !== "n1"));
  fake.settle();
  assert.deepEqual(nodes(fake), ["n2", "n2", "n2", "n2"]);
});

test("a global service leaves the nodes that a new constraint excludes one after the other", () => {
  const fake = web(GLOBAL, { delayMs: 5_000 });
  const [first] = fake.running("s1");
  let atOnce = 0;
  fake.afterRun = (view) => {
    const leaving = view.tasks
      .byService("s1")
      .filter((task) => task.desiredState >= TaskState.SHUTDOWN && !isTerminal(task.status.state));
    atOnce = Math.max(atOnce, leaving.length);
  };
  fake.updateService("s1", constrained("node.labels.zone==b"));
  const begun = fake.nowMs;
  fake.settle();
  assert.deepEqual(nodes(fake), ["n3", "n4"]);
  assert.equal(atOnce, 1);
  assert.ok(fake.nowMs - begun >= 5_000, "the delay between two is kept");
  assert.ok(first !== undefined);
  assert.equal(fake.service("s1").updateStatus?.state, UpdateStatus_State.COMPLETED);
  fake.updateService("s1", constrained("node.labels.zone==a"));
  fake.settle();
  assert.deepEqual(nodes(fake), ["n1", "n2"]);
});
