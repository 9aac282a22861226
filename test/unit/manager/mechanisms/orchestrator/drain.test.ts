// Tests draining: tasks that can move stay available, tasks that cannot move keep running, and the drain completes if
// there is capacity.

import assert from "node:assert/strict";
import { test } from "node:test";
import { allCreateEvents } from "../../../../support/create-events.ts";
import { fc } from "../../../../support/fast-check.ts";
import { DrainPass } from "../../../../../manager/mechanisms/orchestrator/drain.ts";
import { Store } from "../../../../../manager/persistence/store/store.ts";
import { Node, NodeStatus, NodeStatus_State, Service, Task, TaskStatus } from "../../../../../proto/gen/objects.ts";
import {
  NodeSpec_Availability,
  ServiceSpec,
  UpdateConfig,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import {
  type NormalizedServiceSpec,
  normalizeNode,
  normalizeService,
  normalizeServiceSpec,
  normalizeTask,
} from "../../../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { FakeProposer } from "../../../../support/manager/fake-proposer.ts";

const { ACTIVE, DRAIN } = NodeSpec_Availability;
const { START_FIRST, STOP_FIRST } = UpdateConfig_Order;

function spec(
  replicas: number,
  change: { readonly cpus?: number; readonly minAvailable?: number; readonly update?: Partial<UpdateConfig> } = {},
): NormalizedServiceSpec {
  const { cpus = 0, minAvailable, update } = change;
  const base = normalizeServiceSpec({
    ...ServiceSpec.create({ name: "web" }),
    mode: { $case: "replicated", value: { replicas } },
    update: { ...UpdateConfig.create(), ...update },
    ...(minAvailable === undefined ? {} : { minAvailable }),
  });
  const reservations = { ...base.task.reservations, nanoCpus: cpus * 1e9 };
  return { ...base, task: { ...base.task, reservations } };
}

function cluster(nodes: number, service: NormalizedServiceSpec): FakeCluster {
  const fake = new FakeCluster();
  for (let node = 1; node <= nodes; node += 1) fake.addNode(`n${node}`);
  fake.createService("s1", service);
  fake.settle();
  return fake;
}

/** Tracks the minimum number of serving tasks after any run of the passes. */
function watched(fake: FakeCluster): () => number {
  let fewest = fake.running("s1").length;
  fake.afterRun = () => (fewest = Math.min(fewest, fake.running("s1").length));
  return () => fewest;
}

function left(fake: FakeCluster, node: string): number {
  return fake.view.tasks.byNode(node).filter((task) => !isTerminal(task.status.state)).length;
}

test("a drained node is empty once its tasks run elsewhere, with no loss of replicas in between", () => {
  const fake = cluster(3, spec(6));
  const fewest = watched(fake);
  const before = fake.running("s1").filter((task) => task.nodeId !== "n1");
  fake.setAvailability("n1", DRAIN);
  fake.settle();
  assert.equal(left(fake, "n1"), 0);
  assert.equal(fewest(), 6);
  assert.equal(fake.running("s1").length, 6);
  for (const task of before)
    assert.equal(
      fake.running("s1").some(({ id }) => id === task.id),
      true,
    );
});

test("a task that fits nowhere else stays, and its replacement reports why", () => {
  const fake = cluster(2, spec(2, { cpus: 5 }));
  fake.setAvailability("n1", DRAIN);
  fake.settle();
  assert.equal(fake.running("s1").length, 2);
  const [stays] = fake.running("s1").filter((task) => task.nodeId === "n1");
  assert.ok(stays);
  assert.match(fake.follower(stays)?.status.error ?? "", /^no suitable node \(/);
  fake.addNode("n3");
  fake.settle();
  assert.equal(left(fake, "n1"), 0);
  assert.equal(fake.running("s1").length, 2);
});

test("a new leader that has not heard from the drained node stops nothing there", () => {
  const fake = cluster(2, spec(2, { cpus: 5 }));
  const fewest = watched(fake);
  fake.setAvailability("n1", DRAIN);
  fake.settle();
  for (const state of [NodeStatus_State.UNKNOWN, NodeStatus_State.READY]) {
    fake.setState("n1", state);
    fake.settle();
  }
  assert.equal(fewest(), 2);
});

test("a cancelled drain leaves every task in place", () => {
  const fake = cluster(2, spec(2, { cpus: 5 }));
  const before = fake.running("s1").map((task) => task.id);
  fake.setAvailability("n1", DRAIN);
  fake.settle();
  fake.setAvailability("n1", ACTIVE);
  fake.settle();
  assert.deepEqual(
    fake.wanted("s1").map((task) => task.id),
    before,
  );
});

test("a forced drain stops at once", () => {
  const fake = cluster(2, spec(2, { cpus: 5 }));
  fake.setAvailability("n1", DRAIN, { force: true });
  fake.settle();
  assert.equal(left(fake, "n1"), 0);
  assert.equal(fake.running("s1").length, 1);
});

test("a waiting drain can be forced, and a node lost during a drain is not waited for", () => {
  for (const act of [
    (fake: FakeCluster): void => fake.setAvailability("n1", DRAIN, { force: true }),
    (fake: FakeCluster): void => fake.setState("n1", NodeStatus_State.DOWN),
  ]) {
    const fake = cluster(2, spec(2, { cpus: 5 }));
    fake.setAvailability("n1", DRAIN);
    fake.settle();
    act(fake);
    fake.settle();
    assert.equal(fake.wanted("s1").length, 2, "one of a slot is wanted");
    assert.ok(fake.running("s1").every((task) => task.nodeId === "n2"));
  }
});

test("a stop-first service keeps its configured minimum running, or all but one batch by default", () => {
  for (const [minAvailable, parallelism, expected] of [
    [undefined, 1, 5],
    [undefined, 2, 4],
    [3, 1, 3],
  ] as const) {
    const update = { order: STOP_FIRST, parallelism };
    const fake = cluster(2, spec(6, { update, ...(minAvailable === undefined ? {} : { minAvailable }) }));
    const fewest = watched(fake);
    fake.setAvailability("n1", DRAIN);
    fake.settle();
    assert.equal(left(fake, "n1"), 0);
    assert.equal(fewest(), expected);
    assert.equal(fake.running("s1").length, 6);
  }
});

test("a failed replacement is retried while the old task keeps running", () => {
  const fake = cluster(2, spec(2));
  const fewest = watched(fake);
  let failures = 0;
  fake.fate = (task) => {
    if (task.cause !== "drain" || task.status.state !== TaskState.STARTING || failures >= 3) return undefined;
    failures += 1;
    return TaskState.FAILED;
  };
  fake.setAvailability("n1", DRAIN);
  fake.settle();
  assert.equal(left(fake, "n1"), 0);
  assert.equal(fewest(), 2);
});

test("a new leader resumes a drain", () => {
  const fake = cluster(3, spec(6));
  const fewest = watched(fake);
  fake.setAvailability("n1", DRAIN);
  for (let round = 0; round < 200; round += 1) {
    fake.newLeader();
    if (!fake.run() && !fake.step()) fake.nowMs += 1_000;
  }
  assert.equal(left(fake, "n1"), 0);
  assert.equal(fewest(), 6);
});

test("under random drains, a start-first service never loses a replica, and a node empties once the others have room", async () => {
  const op = fc.record({
    node: fc.constantFrom("n1", "n2", "n3", "n4"),
    availability: fc.constantFrom(ACTIVE, DRAIN),
    rounds: fc.integer({ min: 0, max: 6 }),
    leader: fc.boolean(),
  });
  const property = fc.property(
    fc.array(op, { maxLength: 12 }),
    fc.constantFrom(START_FIRST, undefined),
    (ops, order) => {
      const fake = cluster(4, spec(6, { cpus: 3, update: order === undefined ? {} : { order } }));
      const fewest = watched(fake);
      for (const { node, availability, rounds, leader } of ops) {
        fake.setAvailability(node, availability);
        if (leader) fake.newLeader();
        for (let round = 0; round < rounds; round += 1) if (!fake.run()) fake.step();
      }
      fake.settle();
      assert.equal(fewest(), 6);
      for (const id of ["n1", "n2", "n3", "n4"]) fake.setAvailability(id, ACTIVE);
      fake.settle();
      assert.equal(fake.wanted("s1").length, 6);
      fake.setAvailability("n1", DRAIN);
      fake.settle();
      assert.equal(left(fake, "n1"), 0, "three nodes have room for two each");
    },
  );
  await fc.assert(property, { numRuns: 150 });
});

test("a running replacement moves again even if the task that it replaced has not been stopped yet", async () => {
  const store = new Store({ now: () => 0 });
  store.attach(new FakeProposer());
  const running = { state: TaskState.RUNNING };
  const inSlot = { serviceId: "s1", slot: 1, desiredState: TaskState.RUNNING, status: TaskStatus.create(running) };
  await store.update((tx) => {
    for (const [id, availability] of [["n1", ACTIVE] as const, ["n2", DRAIN] as const]) {
      const status = NodeStatus.create({ state: NodeStatus_State.READY });
      tx.nodes.create(normalizeNode(Node.create({ id, status, spec: { availability } })));
    }
    tx.services.create(normalizeService(Service.create({ id: "s1", spec: spec(1), specVersion: 1 })));
    tx.tasks.create(normalizeTask(Task.create({ ...inSlot, id: "first", nodeId: "n1", generation: 1 })));
    tx.tasks.create(
      normalizeTask(Task.create({ ...inSlot, id: "second", nodeId: "n2", generation: 2, replaces: "first" })),
    );
  });
  const pass = new DrainPass(() => "third");
  for (const event of allCreateEvents(store.view())) pass.observe(event);
  await store.update((tx) => pass.run(tx, 0, 100));
  const wanted = store
    .view()
    .tasks.all()
    .filter((task) => wantsToRun(task.desiredState));
  assert.deepEqual(
    wanted.map(({ id, replaces }) => [id, replaces]),
    [
      ["second", "first"],
      ["third", "second"],
    ],
  );
});
