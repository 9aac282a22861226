// Tests what the leader does when a node's host shuts down: which tasks move first, and that all others come back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { hasMovingTasks } from "../../../../../manager/mechanisms/orchestrator/host-shutdown.ts";
import { ContainerStatus, NodeStatus_State, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  DisconnectPolicy_Action,
  NodeSpec_Availability,
  RestartPolicy_Condition,
  type ServiceSpec,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { TaskState, isTerminal } from "../../../../../proto/model/task/state.ts";
import { withStatus } from "../../../../../proto/model/task/times.ts";
import { HOST_SHUTDOWN } from "../../../../../proto/model/task/status.ts";
import type { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import {
  type Change,
  UpdateCluster,
  globally,
  image,
  placed,
  updating,
  withTask,
} from "../../../../support/clusters/update-cluster.ts";
import { VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

function announce(fake: FakeCluster, id: string, shuttingDown = true): void {
  fake.changeNode(id, (node) => ({ ...node, description: { ...node.description, shuttingDown } }));
}

function isMoving(fake: FakeCluster, id: string): boolean {
  return hasMovingTasks(fake.view, fake.view.nodes.get(id) ?? assert.fail(id));
}

/** Plays the node's agent: announces the shutdown, waits for moves and stops the remaining tasks. */
function shutDown(fake: FakeCluster, id: string): void {
  announce(fake, id);
  for (let round = 0; isMoving(fake, id); round += 1) {
    assert.ok(round < 50, "the node waits forever");
    if (!fake.run()) fake.step();
  }
  fake.commit((tx) => {
    for (const task of tx.tasks.byNode(id)) {
      const status = { ...task.status, state: TaskState.SHUTDOWN, ...HOST_SHUTDOWN };
      if (task.status.state >= TaskState.ASSIGNED && !isTerminal(task.status.state))
        tx.tasks.update(withStatus(task, status, tx.atMs));
    }
  });
  while (fake.run());
}

function boot(fake: FakeCluster, id: string): void {
  announce(fake, id, false);
  fake.setState(id, NodeStatus_State.READY);
}

function start(...changes: readonly Change[]): { fake: VolumeCluster; node: string } {
  const fake = new VolumeCluster();
  fake.jobEnd = () => undefined;
  fake.createService(
    "web",
    changes.reduce((spec, change) => change(spec), specOf("web", [])),
  );
  fake.settle();
  return { fake, node: fake.first("web").nodeId };
}

const pinned = placed({ constraints: ["node.hostname==host-a"] });
const inMode =
  (mode: NonNullable<ServiceSpec["mode"]>): Change =>
  (spec) => ({ ...spec, mode });
const neverRestarted: Change = (spec) =>
  withTask({ restart: { ...spec.task.restart, condition: RestartPolicy_Condition.NONE } })(spec);

test("the only replica runs on another node before its own node stops it", () => {
  const { fake, node } = start();
  fake.afterRun = () => assert.notDeepEqual(fake.running("web"), []);
  shutDown(fake, node);
  fake.settle();
  assert.deepEqual(
    fake.running("web").map(({ nodeId }) => nodeId === node),
    [false],
  );
});

test("a node waits for a successor that has not opened its routed port yet", () => {
  const { fake, node } = start();
  announce(fake, node);
  while (fake.run());
  fake.commit((tx) => {
    const task = tx.tasks.all().find(({ nodeId }) => nodeId !== node) ?? assert.fail("no successor");
    const report = { state: TaskState.STARTING, container: ContainerStatus.create(), error: "port 80 is closed" };
    tx.tasks.update({ ...task, routeTargets: { targets: [] }, status: { ...task.status, ...report } });
  });
  assert.equal(isMoving(fake, node), true);
});

test("a node does not wait for a task that has replicas elsewhere, and gets no new tasks", () => {
  const { fake, node } = start(inMode({ $case: "replicated", value: { replicas: 3 } }));
  announce(fake, node);
  assert.equal(isMoving(fake, node), false);
  shutDown(fake, node);
  fake.scale("web", 6);
  fake.settle();
  assert.deepEqual(
    fake.running("web").map(({ nodeId }) => nodeId === node),
    Array(6).fill(false),
  );
});

test("a stop-first service never has two tasks running", () => {
  const { fake, node } = start(updating({ order: UpdateConfig_Order.STOP_FIRST }));
  announce(fake, node);
  fake.settle();
  assert.equal(isMoving(fake, node), false);
  assert.deepEqual(
    fake.tasksOf("web").map(({ status }) => status.state),
    [TaskState.RUNNING],
  );
});

test("a node stops waiting for a successor that fails", () => {
  const { fake, node } = start();
  fake.fate = (task) => (task.status.state === TaskState.STARTING ? TaskState.FAILED : undefined);
  shutDown(fake, node);
  assert.ok(fake.tasksOf("web").some(({ status }) => status.state === TaskState.FAILED));
});

test("when all nodes shut down at once, none waits forever and the service comes back", () => {
  const { fake, node } = start(neverRestarted);
  announce(fake, node);
  while (fake.run());
  for (const id of ["a", "b", "c"]) announce(fake, id);
  for (const id of ["a", "b", "c"]) shutDown(fake, id);
  for (const id of ["a", "b", "c"]) boot(fake, id);
  fake.newLeader();
  fake.settle();
  assert.equal(fake.running("web").length, 1);
});

for (const [name, change] of Object.entries({
  "replicated task": (spec) => spec,
  "global task": globally,
  "replicated job": inMode({ $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } }),
  "global job": inMode({ $case: "globalJob", value: {} }),
} satisfies Record<string, Change>))
  test(`a pinned ${name} that is never restarted runs again after the boot, and uses no attempt`, () => {
    const { fake } = start(pinned, neverRestarted, change);
    const before = fake.first("web");
    shutDown(fake, "a");
    fake.setState("a", NodeStatus_State.DOWN);
    fake.settle();
    assert.deepEqual(fake.running("web"), []);
    boot(fake, "a");
    fake.settle();
    assert.deepEqual(
      fake.running("web").map(({ id, nodeId, restarts }) => [id === before.id, nodeId, restarts]),
      [[false, "a", 0]],
    );
  });

for (const policy of [undefined, "upgraded"] as const)
  test(`a database stays with its volume during a reboot in ${policy === undefined ? "a new" : "an upgraded"} cluster`, () => {
    const fake = new VolumeCluster(policy);
    const { nodeId } = fake.start("db", [local("data")]);
    shutDown(fake, nodeId);
    fake.settle();
    assert.match(fake.reasonOf("db"), /the node is shutting down/);
    boot(fake, nodeId);
    fake.settle();
    assert.equal(fake.first("db").nodeId, nodeId);
  });

const { DRAIN } = NodeSpec_Availability;
const KEEP = { action: DisconnectPolicy_Action.KEEP, replaceAfterMs: 0 };
const AFTER_10M = { action: DisconnectPolicy_Action.REPLACE, replaceAfterMs: 600_000 };

function pass(fake: FakeCluster, ms: number): void {
  fake.nowMs += ms;
  while (fake.run() || fake.step());
}

/** In an upgraded cluster, shuts down the node of a database, and marks it down. */
function withoutHome(...changes: readonly Change[]): { fake: VolumeCluster; node: string } {
  const fake = new VolumeCluster("upgraded");
  const { nodeId } = fake.start(
    "db",
    [],
    changes.reduce((spec, change) => change(spec), specOf("db", [local("data")])),
  );
  shutDown(fake, nodeId);
  fake.setState(nodeId, NodeStatus_State.DOWN);
  pass(fake, 0);
  return { fake, node: nodeId };
}

const onDisconnect =
  (policy: typeof KEEP | typeof AFTER_10M): Change =>
  (spec) => ({ ...spec, onDisconnect: policy });

for (const [name, changes] of Object.entries({
  keep: [onDisconnect(KEEP)],
  "replace-after": [onDisconnect(AFTER_10M)],
  "keep and start-first": [onDisconnect(KEEP), updating({ order: UpdateConfig_Order.START_FIRST })],
}))
  test(`with --on-disconnect ${name}, a database waits for its rebooting node instead of starting empty`, () => {
    const { fake, node } = withoutHome(...changes);
    fake.newLeader();
    pass(fake, 300_000);
    assert.deepEqual(fake.copies("data"), [`${node}: db`]);
    boot(fake, node);
    fake.settle();
    assert.equal(fake.first("db").nodeId, node);
  });

for (const [name, [policy, end]] of Object.entries({
  "its delay passes": [AFTER_10M, () => undefined],
  "the node is removed": [KEEP, (fake, id) => fake.commit((tx) => tx.nodes.remove(id))],
  "the node is drained": [
    KEEP,
    (fake, id) => fake.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, availability: DRAIN } })),
  ],
  "the policy changes": [KEEP, (fake) => fake.updateService("db", onDisconnect({ ...AFTER_10M, replaceAfterMs: 0 }))],
} satisfies Record<string, [typeof KEEP | typeof AFTER_10M, (fake: FakeCluster, id: string) => unknown]>))
  test(`a database stops waiting for a node that was shut down when ${name}`, () => {
    const { fake, node } = withoutHome(onDisconnect(policy));
    assert.deepEqual(fake.running("db"), []);
    end(fake, node);
    fake.settle();
    assert.notEqual(fake.first("db").nodeId, node);
  });

test("a node that was shut down is not pruned while a database waits for it", () => {
  const { fake, node } = withoutHome(onDisconnect(KEEP));
  fake.commit((tx) => {
    for (const cluster of tx.clusters.all())
      tx.clusters.update({ ...cluster, spec: { ...cluster.spec, nodePruneAfterMs: 3_600_000 } });
  });
  fake.settle();
  assert.notEqual(fake.view.nodes.get(node), undefined);
  fake.updateService("db", onDisconnect(AFTER_10M));
  fake.settle();
  assert.equal(fake.view.nodes.get(node), undefined);
});

test("a service without data moves whatever its --on-disconnect", () => {
  const { fake, node } = start(onDisconnect(KEEP));
  shutDown(fake, node);
  assert.notEqual(fake.first("web").nodeId, node);
});

for (const [name, changes] of Object.entries({ replicated: [], global: [globally] }))
  test(`an update of a ${name} service completes although a node that runs a new task shuts down twice`, async () => {
    const cluster = new UpdateCluster();
    const { fake } = cluster;
    await cluster.create(updating({ monitorMs: 60_000, delayMs: 20_000 }), ...changes);
    await cluster.update([image("good:2")]);
    for (let round = 0; round < 2; round += 1) {
      const fresh = (): string | undefined =>
        fake.running(cluster.web.id).find(({ spec }) => spec.container.image === "good:2")?.nodeId;
      cluster.until(() => fresh() !== undefined);
      const node = fresh() ?? "";
      shutDown(fake, node);
      cluster.pass(5);
      assert.equal(cluster.web.updateStatus?.state, UpdateStatus_State.UPDATING);
      boot(fake, node);
    }
    cluster.pass(600);
    assert.equal(cluster.web.updateStatus?.state, UpdateStatus_State.COMPLETED);
    assert.doesNotMatch(cluster.images(), /good:1/);
  });
