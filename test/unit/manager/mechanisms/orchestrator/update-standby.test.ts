// Tests that an update never stops a healthy task for a replacement that cannot be placed or prepared, and that a slot
// that cannot run does not block others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  IpamConfig,
  NetworkAttachmentConfig,
  NodeSpec_Availability,
  PortConfig,
  PortConfig_PublishMode,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import {
  type Change,
  UpdateCluster,
  globally,
  image,
  placed,
  replicas,
  reserving,
  updating,
  withTask,
} from "../../../../support/clusters/update-cluster.ts";

const { COMPLETED, PAUSED } = UpdateStatus_State;
const hostPort: Change = (spec) => {
  const port = PortConfig.create({ targetPort: 80, publishedPort: 8080, publishMode: PortConfig_PublishMode.HOST });
  return { ...spec, endpoint: { ...spec.endpoint, ports: [port] } };
};
const addresses = withTask({
  networks: [
    { ...NetworkAttachmentConfig.create({ target: "net" }), addresses: ["10.9.0.51", "10.9.0.52", "10.9.0.53"] },
  ],
});
const startFirst = updating({ order: UpdateConfig_Order.START_FIRST });

/** Each has exactly three tasks, and most have no room for a fourth. */
const SERVICES = {
  "a plain service": [],
  "a global service": [globally],
  "a host port": [hostPort],
  "a global service with a host port": [globally, hostPort],
  "a reservation that fills the node": [reserving(5e9)],
  "one replica per node": [placed({ maxReplicasPerNode: 1 })],
  "static addresses": [addresses],
  "static addresses under start-first": [addresses, startFirst],
};

async function running(...changes: Change[]) {
  const cluster = new UpdateCluster();
  cluster.fake.createNetwork("net", { ipam: [IpamConfig.create({ subnet: "10.9.0.0/24" })] });
  await cluster.create(...changes);
  return cluster;
}

for (const [what, changes] of Object.entries(SERVICES)) {
  test(`${what}: no task is stopped for an image that is missing or a task that fits nowhere`, async () => {
    for (const bad of [image("missing:1"), reserving(64e9)]) {
      const cluster = await running(...changes, updating({ progressDeadlineMs: 30_000 }));
      const before = cluster.ids();
      assert.equal(before.length, 3);
      await cluster.update([bad]);
      cluster.pass(60);
      assert.equal(cluster.web.updateStatus?.state, PAUSED);
      assert.deepEqual(cluster.ids(), before);
    }
  });

  test(`${what}: a good update replaces one task at a time, and no two tasks of a slot run together`, async () => {
    const cluster = await running(...changes);
    cluster.fake.afterRun = (view) => {
      assert.ok(cluster.ids().length >= 2);
      const started = view.tasks
        .all()
        .filter(({ status }) => status.state === TaskState.STARTING || status.state === TaskState.RUNNING);
      assert.equal(new Set(started.map(({ nodeId, slot }) => slot || nodeId)).size, started.length);
      cluster.fake.newLeader();
    };
    await cluster.update([image("good:2")]);
    cluster.pass(10);
    assert.equal(cluster.web.updateStatus?.state, COMPLETED);
    assert.equal(cluster.images(), "good:2 good:2 good:2");
  });
}

test("a successor that took long to prepare still waits for the old task to stop", async () => {
  const cluster = await running(replicas(1));
  const { fake } = cluster;
  const { fate } = fake;
  fake.fate = ({ status }) => (status.state === TaskState.PREPARING ? status.state : undefined);
  await cluster.update([image("good:2")]);
  cluster.pass(300);
  assert.equal(cluster.images(), "good:1");
  fake.fate = fate;
  fake.stubborn.add(cluster.web.id);
  cluster.pass(30);
  assert.equal(fake.wanted(cluster.web.id)[0]?.desiredState, TaskState.READY);
  fake.stubborn.clear();
  cluster.pass(1);
  assert.equal(cluster.images(), "good:2");
});

test("successors whose image arrives after the update gave up on them take over one at a time", async () => {
  const cluster = await running(updating({ failureAction: UpdateConfig_FailureAction.CONTINUE }));
  await cluster.update([image("missing:1")]);
  cluster.pass(20);
  assert.equal(cluster.web.updateStatus?.state, COMPLETED);
  cluster.missing.clear();
  cluster.fake.afterRun = () => assert.ok(cluster.ids().length >= 2);
  cluster.pass(120);
  assert.equal(cluster.images(), "missing:1 missing:1 missing:1");
});

for (const changes of [[globally], [placed({ maxReplicasPerNode: 1 })], [globally, startFirst]])
  test("a paused node keeps its task and the others are updated; it follows when it is active again", async () => {
    const cluster = await running(...changes);
    const [kept = assert.fail()] = cluster.fake.running(cluster.web.id);
    cluster.fake.setAvailability(kept.nodeId, NodeSpec_Availability.PAUSE);
    await cluster.update([image("good:2")]);
    cluster.pass(700);
    assert.equal(cluster.images(), "good:1 good:2 good:2");
    assert.ok(cluster.ids().includes(kept.id));
    assert.match(
      cluster.web.updateStatus?.message ?? "",
      /^update completed except for web\.\w+, which cannot be updated now$/,
    );
    cluster.fake.setAvailability(kept.nodeId, NodeSpec_Availability.ACTIVE);
    cluster.pass(1);
    assert.equal(cluster.images(), "good:2 good:2 good:2");
  });

test("a node with a full disk keeps its task and neither pauses the update nor holds up the others", async () => {
  const cluster = await running(globally);
  const { fake } = cluster;
  const { fate } = fake;
  fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, diskNearlyFull: true } }));
  fake.fate = (task) =>
    task.nodeId === "n1" && task.status.state === TaskState.PREPARING ? TaskState.REJECTED : fate(task);
  await cluster.update([image("good:2")]);
  cluster.pass(30);
  assert.equal(cluster.images(), "good:1 good:2 good:2");
  assert.match(cluster.web.updateStatus?.message ?? "", /^update completed except for web\.n1,/);
});

test("a node that was paused beyond the progress deadline does not fail the update when it is active again", async () => {
  const cluster = await running(globally, updating({ delayMs: 60_000, progressDeadlineMs: 10_000 }));
  cluster.fake.setAvailability("n1", NodeSpec_Availability.PAUSE);
  await cluster.update([image("good:2")]);
  cluster.pass(30);
  cluster.fake.setAvailability("n1", NodeSpec_Availability.ACTIVE);
  cluster.pass(200);
  assert.equal(cluster.web.updateStatus?.message, "update completed");
  assert.equal(cluster.images(), "good:2 good:2 good:2");
});

test("replicas that had no node before the update neither delay it nor roll it back", async () => {
  const cluster = await running(
    replicas(5),
    placed({ maxReplicasPerNode: 1 }),
    updating({ failureAction: UpdateConfig_FailureAction.ROLLBACK }),
  );
  await cluster.update([image("good:2")]);
  cluster.pass(10);
  assert.equal(cluster.images(), "good:2 good:2 good:2");
  cluster.pass(700);
  assert.equal(
    cluster.web.updateStatus?.message ?? "",
    "update completed except for web.4, web.5, which cannot be updated now",
  );
});

test("an update of which no task can be scheduled is a failure, even if none could be before", async () => {
  const cluster = await running(reserving(64e9), updating({ progressDeadlineMs: 30_000 }));
  await cluster.update([image("good:2")]);
  cluster.pass(60);
  assert.equal(cluster.web.updateStatus?.state, PAUSED);
});

test("a drain during an update does not stop a task for a version that cannot be prepared", async () => {
  const cluster = await running(updating({ order: UpdateConfig_Order.STOP_FIRST }));
  const before = cluster.ids();
  await cluster.update([image("missing:1")]);
  cluster.fake.run();
  cluster.fake.setAvailability(cluster.fake.running(cluster.web.id).at(-1)?.nodeId ?? "", NodeSpec_Availability.DRAIN);
  const images = cluster.images();
  cluster.fake.afterRun = () => {
    if (cluster.web.updateStatus?.state !== PAUSED) assert.deepEqual(cluster.ids(), before);
  };
  cluster.pass(60);
  // Once the update has paused, the task moves at its own version.
  assert.deepEqual(
    before.filter((id) => !cluster.ids().includes(id)),
    before.slice(-1),
  );
  assert.equal(cluster.images(), images);
});

for (const [what, change, sentence] of [
  ["host port", hostPort, /host port 8080\/tcp is held by web\.1/],
  ["reservation", reserving(5e9), /insufficient cpu/],
] as const)
  test(`why names stop-first when the old task's ${what} blocks start-first, and that order works`, async () => {
    const cluster = await running(change, startFirst);
    await cluster.update([image("good:2")]);
    cluster.pass(5);
    const [{ reason, remedies } = assert.fail()] = (await cluster.client.why({ ref: "web" }, LOCAL)).tasks;
    assert.match(reason, /^start-first cannot start it while the old web\.1 runs on .*: use stop-first$/);
    assert.match(reason, sentence);
    assert.equal(remedies[0], 'run "tsswarm service update --update-order stop-first web"');
    await cluster.update([updating({ order: UpdateConfig_Order.STOP_FIRST })]);
    cluster.pass(10);
    assert.equal(cluster.images(), "good:2 good:2 good:2");
  });

test("why does not suggest stop-first where that would not help", async () => {
  const cluster = await running(startFirst);
  await cluster.update([reserving(64e9)]);
  cluster.pass(5);
  const [{ reason, remedies } = assert.fail()] = (await cluster.client.why({ ref: "web" }, LOCAL)).tasks;
  assert.match(reason, /^no suitable node/);
  assert.doesNotMatch(remedies.join(), /stop-first/);
});

test("a paused update stops no task for a standby that becomes ready, and goes on when resumed", async () => {
  const cluster = await running();
  await cluster.update([image("missing:1")]);
  cluster.pass(5);
  cluster.missing.clear();
  cluster.pass(700);
  assert.equal(cluster.images(), "good:1 good:1 good:1");
  await cluster.update([]);
  cluster.pass(30);
  assert.equal(cluster.images(), "missing:1 missing:1 missing:1");
});

for (const what of ["crashes", "is drained", "loses its node"])
  test(`an old task that ${what} in a paused update is replaced by its own version, and updated on resume`, async () => {
    const cluster = await running(replicas(1));
    const [old = assert.fail()] = cluster.fake.running(cluster.web.id);
    await cluster.update([image("missing:1")]);
    cluster.pass(5);
    if (what === "crashes") cluster.fake.report(old, TaskState.FAILED);
    else if (what === "is drained") cluster.fake.setAvailability(old.nodeId, NodeSpec_Availability.DRAIN);
    else cluster.fake.removeNode(old.nodeId);
    cluster.pass(30);
    assert.equal(cluster.images(), "good:1");
    assert.notDeepEqual(cluster.ids(), [old.id]);
    cluster.missing.clear();
    await cluster.update([]);
    cluster.pass(30);
    assert.equal(cluster.images(), "missing:1");
  });

test("scaling down keeps the slot whose old task still serves", async () => {
  const cluster = await running(
    replicas(2),
    updating({ parallelism: 2, failureAction: UpdateConfig_FailureAction.CONTINUE }),
  );
  await cluster.update([image("missing:1")]);
  cluster.pass(5);
  cluster.fake.report(cluster.fake.running(cluster.web.id)[0] ?? assert.fail(), TaskState.FAILED);
  cluster.pass(1);
  await cluster.update([replicas(1)]);
  cluster.pass(5);
  assert.equal(cluster.images(), "good:1");
});

test("a standby that uses its predecessor's capacity does not start alongside it when the order becomes start-first", async () => {
  const cluster = await running(reserving(5e9));
  const { fate } = cluster.fake;
  cluster.fake.fate = ({ status }) => (status.state === TaskState.PREPARING ? status.state : undefined);
  await cluster.update([image("good:2")]);
  cluster.pass(1);
  await cluster.update([startFirst]);
  cluster.pass(1);
  assert.equal(cluster.fake.wanted(cluster.web.id)[1]?.desiredState, TaskState.READY);
  cluster.fake.fate = fate;
  cluster.pass(1);
  assert.equal(cluster.images(), "good:1 good:1 good:2");
});

test("a standby that uses its predecessor's capacity waits for it to exit, however long that takes", async () => {
  const cluster = await running(reserving(5e9));
  const { fate } = cluster.fake;
  cluster.fake.fate = ({ status }) => (status.state === TaskState.RUNNING ? status.state : undefined);
  await cluster.update([image("good:2")]);
  cluster.pass(90);
  const standby = cluster.fake.wanted(cluster.web.id).find(({ replaces }) => replaces !== "");
  assert.equal(standby?.desiredState, TaskState.READY);
  assert.equal(cluster.fake.view.tasks.get(standby.replaces)?.desiredState, TaskState.SHUTDOWN);
  cluster.fake.fate = fate;
  cluster.pass(1);
  assert.equal(cluster.images(), "good:1 good:1 good:2");
});
