// A service command that gives up leaves the service as it was, and one that has happened succeeds.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../proto/gen/specs.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { isPaused } from "../../../../proto/model/service/update-plan.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { addCluster } from "../../../support/manager/cluster-state.ts";
import { UpdateCluster, image, placed, replicas } from "../../../support/clusters/update-cluster.ts";

const CREATE = "service create --no-resolve-image --name web";
const ONE_PER_NODE = placed({ maxReplicasPerNode: 1 });

/** The cluster's time passes with the command's. */
async function run(cluster: UpdateCluster, line: string, onTick?: () => unknown) {
  const startMs = cluster.fake.nowMs;
  const clock = skippingClock((nowMs) => {
    onTick?.();
    cluster.until(() => cluster.fake.nowMs >= startMs + nowMs);
  });
  const capsules = async function* () {
    const log = [{ data: Buffer.from("no DATABASE_URL") }];
    yield await Promise.resolve({ capsules: [{ capsule: { taskName: "web.1", log } }] });
  };
  const setup = {
    control: { ...cluster.client, capsules, logs: () => ReadableStream.from([]) },
    clock,
    now: () => cluster.fake.nowMs,
  };
  const outcome = await runCommand(line.split(" "), setup as Parameters<typeof runCommand>[1]);
  cluster.pass(30);
  return outcome;
}

/** Three replicas with a previous spec, and no room for a fourth. */
async function crowded(): Promise<UpdateCluster> {
  const cluster = new UpdateCluster();
  await cluster.create(ONE_PER_NODE, replicas(2), image("good:0"));
  await cluster.update([image("good:1")]);
  cluster.pass(60);
  const used = cluster.fake.running(cluster.web.id).map(({ nodeId }) => nodeId);
  for (const { id } of cluster.fake.view.nodes.all())
    if (!used.includes(id)) cluster.fake.setAvailability(id, NodeSpec_Availability.PAUSE);
  return cluster;
}

test("a create that fails removes its service, and reports the cause", async () => {
  const cluster = new UpdateCluster();
  const blocked = await run(cluster, `${CREATE} --constraint node.labels.zone==x good:1`);
  assert.equal(blocked.code, 1);
  assert.match(blocked.err, /no suitable node.*\nService web was removed\. .*--detach/);
  const crashed = await run(cluster, `${CREATE} crash:1`);
  assert.equal(crashed.code, 1);
  assert.match(crashed.err, /no DATABASE_URL\n.*task web\.1: .*\nService web was removed/);
  assert.deepEqual(cluster.fake.view.services.all(), []);
});

test("a create waits for a task that starts slowly", async () => {
  const cluster = new UpdateCluster();
  const { fate, nowMs } = cluster.fake;
  cluster.fake.fate = (task) =>
    task.status.state === TaskState.STARTING && cluster.fake.nowMs < nowMs + 90_000 ? TaskState.STARTING : fate(task);
  const { code, err } = await run(cluster, `${CREATE} good:1`);
  assert.equal(code, 0, err);
});

test("a job that has failed is kept, and one that cannot start never runs", async () => {
  const cluster = new UpdateCluster();
  const failed = await run(cluster, `${CREATE} --mode replicated-job --restart-condition none crash:1`);
  assert.match(failed.err, /stays in effect, because the job has begun to run/);
  const { spec } = cluster.web;
  assert.match((await run(cluster, "service update --constraint-add node.labels.zone==x web")).err, /was undone/);
  assert.deepEqual(cluster.web.spec, spec);
  assert.ok(!cluster.fake.tasksOf(cluster.web.id).some(({ desiredState }) => wantsToRun(desiredState)));
});

for (const line of [
  "service scale web=3",
  "service update --replicas 3 --env-add A=1 --no-resolve-image web",
  "service update --constraint-add node.labels.zone==x web",
])
  test(`a blocked ${line} is undone, and keeps the target of a rollback`, async () => {
    const cluster = await crowded();
    const { previousSpec, spec } = cluster.web;
    const { code, err } = await run(cluster, line);
    assert.equal(code, 1);
    assert.match(err, /The change was undone/);
    assert.deepEqual([cluster.web.spec, cluster.web.previousSpec], [spec, previousSpec]);
    for (const { id } of cluster.fake.view.nodes.all()) cluster.fake.setAvailability(id, NodeSpec_Availability.ACTIVE);
    cluster.pass(60);
    assert.deepEqual(
      cluster.fake.running(cluster.web.id).map((task) => task.spec),
      [spec.task, spec.task],
    );
  });

test("an update is not undone once its image has started on the data", async () => {
  const cluster = await crowded();
  const update = "service update --no-resolve-image --replicas 3 --image good:2";
  assert.match((await run(cluster, `${update} web`)).err, /was undone/);
  assert.equal(cluster.images(), "good:1 good:1");
  const { code, err } = await run(cluster, `${update} --mount-add src=data{{.Task.Slot}},dst=/data web`);
  assert.equal(code, 1);
  assert.match(err, /stays in effect, because the new image has started on the service's data.*service rollback web/);
  assert.match(err, /The service has 2 replicas instead of 3/);
  for (const { id } of cluster.fake.view.nodes.all()) cluster.fake.setAvailability(id, NodeSpec_Availability.ACTIVE);
  cluster.pass(60);
  assert.equal(cluster.images(), "good:2 good:2");
  assert.equal(cluster.web.previousSpec?.task.container.image, "good:1");
});

test("an update that stays does not reach the other tasks later", async () => {
  const cluster = new UpdateCluster();
  await addCluster(cluster.fake.store, { onVolumeUnavailable: VolumePolicy.WAIT });
  await run(cluster, `${CREATE} --replicas 3 --mount src=data{{.Task.Slot}},dst=/data good:1`);
  const { nodeId } = cluster.fake.running(cluster.web.id).find(({ slot }) => slot === 2) ?? assert.fail();
  cluster.fake.setAvailability(nodeId, NodeSpec_Availability.DRAIN);
  cluster.pass(60);
  const update = "service update --no-resolve-image --image good:2 web";
  assert.match(
    (await run(cluster, update)).err,
    /^nothing was changed, because a new task web\.2 .*drained.*\n.*--detach/,
  );
  assert.equal(cluster.images(), "good:1 good:1 good:1");
  cluster.fake.setAvailability(nodeId, NodeSpec_Availability.ACTIVE);
  cluster.pass(60);
  // The drain now begins after the update was accepted.
  const { code, err } = await run(cluster, update, () => {
    if (cluster.web.spec.task.container.image === "good:2")
      cluster.fake.setAvailability(nodeId, NodeSpec_Availability.DRAIN);
  });
  assert.equal(code, 1);
  assert.match(err, /new image has started.*\n.*keep their version until "tsswarm service resume web"/);
  const images = cluster.images();
  assert.match(images, /^good:1 .*good:2$/);
  cluster.fake.setAvailability(nodeId, NodeSpec_Availability.ACTIVE);
  cluster.pass(120);
  assert.equal(cluster.images(), images);
  assert.equal((await run(cluster, "service resume web")).code, 0);
  assert.equal(cluster.images(), "good:2 good:2 good:2");
});

test("a rollback that has begun stays, and adds no replica later", async () => {
  const cluster = await crowded();
  await cluster.update([replicas(3), image("good:2")]);
  await cluster.update([replicas(2), image("good:3")]);
  cluster.pass(120);
  const { code, err } = await run(cluster, "service rollback web");
  assert.equal(code, 1);
  assert.match(err, /start the rolled-back version again\.\nThe service has 2 replicas instead of 3/);
  for (const { id } of cluster.fake.view.nodes.all()) cluster.fake.setAvailability(id, NodeSpec_Availability.ACTIVE);
  cluster.pass(60);
  assert.equal(cluster.images(), "good:2 good:2");
});

test("a job that has failed starts no more tasks, until it is forced", async () => {
  const cluster = new UpdateCluster();
  const { code, err } = await run(cluster, `${CREATE} --mode replicated-job --replicas 3 --max-concurrent 1 crash:1`);
  assert.equal(code, 1);
  assert.match(err, /has begun to run\.\nIts tasks were stopped, and no more start/);
  cluster.fake.fate = ({ status }) => (status.state === TaskState.RUNNING ? TaskState.COMPLETE : undefined);
  cluster.pass(600);
  assert.ok(!cluster.fake.tasksOf(cluster.web.id).some(({ status }) => status.state === TaskState.COMPLETE));
  assert.match((await run(cluster, "service update web")).err, /job was stopped with 0 out of 3 complete/);
  assert.equal((await run(cluster, "service update --force web")).code, 0);
});

test("a job gets all the attempts that it specifies", async () => {
  const cluster = new UpdateCluster();
  cluster.fake.fate = ({ restarts, status }) =>
    status.state === TaskState.RUNNING ? (restarts < 5 ? TaskState.FAILED : TaskState.COMPLETE) : undefined;
  const { code, err } = await run(cluster, `${CREATE} --mode replicated-job --restart-max-attempts 8 good:1`);
  assert.equal(code, 0, err);
});

test("a leader that knows no undo does not roll back onto converted data instead", async () => {
  const cluster = await crowded();
  const { updateService } = cluster.client;
  const older: typeof updateService = (request, call) => updateService({ ...request, undo: undefined }, call);
  Object.assign(cluster, { client: { ...cluster.client, updateService: older } });
  const flags = "--no-resolve-image --replicas 3 --image good:2 --mount-add src=data{{.Task.Slot}},dst=/data";
  const { code, err } = await run(cluster, `service update ${flags} web`);
  assert.deepEqual([code, cluster.images()], [1, "good:2 good:2"]);
  assert.match(err, /stays in effect, because the cluster cannot undo it until it is upgraded/);
});

test("a change to routes that cannot be served is undone, and other changes go on", async () => {
  const cluster = new UpdateCluster();
  const router = { nodeId: "n1", hostname: "host1", error: "port 80 is in use", down: false, draining: false };
  cluster.fake.routers = { statuses: () => [router], pendingNodeIds: () => [], failures: () => [] };
  const created = await run(cluster, `${CREATE} --route shop.test:80 good:1`);
  assert.match(created.err, /not served:\n {2}router host1: port 80 is in use\nService web was removed/);
  assert.deepEqual([created.code, cluster.fake.view.services.all()], [1, []]);
  await run(cluster, `${CREATE} --detach --route shop.test:80 good:1`);
  const { spec } = cluster.web;
  assert.match((await run(cluster, "service update --route-add www.test:80 web")).err, /was undone/);
  assert.deepEqual(cluster.web.spec, spec);
  const { code, err, out } = await run(cluster, "service update --no-resolve-image --image good:2 web");
  assert.deepEqual([code, cluster.images()], [0, "good:2"]);
  assert.match(err, /routes are not served:\n {2}router host1/);
  assert.doesNotMatch(out + err, /is served at/);
});

test("a forced drain that fails says what stays in effect", async () => {
  const cluster = await crowded();
  const { nodeId } = cluster.fake.running(cluster.web.id)[0] ?? assert.fail();
  const { fate } = cluster.fake;
  cluster.fake.fate = (task) => (task.nodeId === nodeId ? task.status.state : fate(task));
  Object.assign(cluster, { client: { ...cluster.client, planDrain: () => Promise.resolve({ warnings: [] }) } });
  const { code, err } = await run(cluster, `node drain --force --wait ${nodeId}`);
  assert.equal(code, 1);
  assert.match(err, /1 task remains.*drain stays in effect.*--availability active/s);
});

test("a forced drain of a node that is down succeeds once its tasks run elsewhere", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  cluster.fake.setState("n1", NodeStatus_State.DOWN);
  cluster.pass(60);
  Object.assign(cluster, { client: { ...cluster.client, planDrain: () => Promise.resolve({ warnings: [] }) } });
  const { code, err } = await run(cluster, "node drain --force --wait n1");
  assert.equal(code, 0, err);
});

test("a change is not undone after another one", async () => {
  const cluster = await crowded();
  let other: Promise<void> | undefined;
  const label = () => (other ??= cluster.update([(spec) => ({ ...spec, labels: { team: "shop" } })]));
  assert.match((await run(cluster, "service scale web=3", label)).err, /not undone, because .* changed again/);
  assert.deepEqual([replicasOf(cluster.web.spec), cluster.web.spec.labels], [3, { team: "shop" }]);
});

test("an undo takes only a spec that the service has had as the previous one", async () => {
  const cluster = await crowded();
  const { id, meta, spec } = cluster.web;
  const undo = { previousSpec: image("other:1")(spec) };
  await cluster.client.updateService({ id, version: meta.version, spec: undefined, undo }, LOCAL);
  assert.deepEqual([cluster.web.spec.task.container.image, cluster.web.previousSpec], ["good:0", undefined]);
});

test("an undo does not spread a version that a canary held back", async () => {
  const cluster = await crowded();
  await cluster.update([image("good:2")], { canary: 1 });
  cluster.pass(60);
  assert.match((await run(cluster, "service update --replicas 3 --env-add A=1 web")).err, /was undone/);
  cluster.pass(60);
  assert.equal(cluster.images(), "good:1 good:1");
});

test("a change that reached no node leaves an earlier update paused", async () => {
  const cluster = await crowded();
  await cluster.update([image("good:2")]);
  cluster.pass(1);
  assert.equal((await run(cluster, "service pause web")).code, 0);
  const { spec } = cluster.web;
  const images = cluster.images();
  assert.match((await run(cluster, "service update --constraint-add node.labels.zone==x web")).err, /was undone/);
  cluster.pass(60);
  assert.deepEqual([cluster.web.spec, cluster.images()], [spec, images]);
  assert.equal((await run(cluster, "service resume web")).code, 0);
  cluster.pass(60);
  assert.equal(cluster.images(), "good:2 good:2");
});

test("a paused update stays, and the service can be scaled and labeled meanwhile", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  const paused = await run(cluster, "service update --no-resolve-image --image crash:1 web");
  assert.deepEqual([paused.code, cluster.web.spec.task.container.image], [1, "crash:1"]);
  for (const line of ["service scale web=5", "service update --label-add a=b web"]) {
    const { code, err } = await run(cluster, line);
    assert.equal(code, 0, err);
    assert.equal(cluster.images().match(/good:1/g)?.length, 4);
    assert.ok(isPaused(cluster.web.updateStatus));
  }
});

test("rolling back a scale does not fail because of a crash in an earlier update", async () => {
  const cluster = new UpdateCluster();
  await cluster.create(replicas(1));
  const { fate } = cluster.fake;
  await cluster.update([image("crash:1")]);
  cluster.until(() => isPaused(cluster.web.updateStatus));
  cluster.fake.fate = (task) => (task.spec.container.image === "crash:1" ? undefined : fate(task));
  cluster.pass(60);
  for (const line of ["service resume web", "service scale web=2", "service rollback web"]) {
    const { code, err } = await run(cluster, line);
    assert.equal(code, 0, `${line}: ${err}`);
  }
  assert.equal(cluster.images(), "crash:1");
});

test("replicas beyond the limit per node need --detach, and do not block later updates", async () => {
  const cluster = new UpdateCluster();
  const assertRejected = async (line: string): Promise<void> => {
    const before = cluster.fake.view.services.all().map(({ revision }) => revision);
    const { code, err } = await run(cluster, line);
    assert.deepEqual([code, cluster.fake.view.services.all().map(({ revision }) => revision)], [1, before]);
    assert.match(err, /only 3 of 4 replicas can run/);
  };
  await assertRejected(`${CREATE} --replicas 4 --replicas-max-per-node 1 good:1`);
  await cluster.create(ONE_PER_NODE);
  await assertRejected("service scale web=4");
  await assertRejected("service update --replicas 4 web");
  assert.equal((await run(cluster, "service scale --detach web=4")).code, 0);
  const { code, err } = await run(cluster, "service update --no-resolve-image --image good:2 web");
  assert.deepEqual([code, cluster.images()], [0, "good:2 good:2 good:2"]);
  assert.match(err, /1 more will start when there are more nodes/);
});

test("a rollback that cannot reach every task is accepted with --detach, as its rejection says", async () => {
  const cluster = new UpdateCluster();
  await addCluster(cluster.fake.store, { onVolumeUnavailable: VolumePolicy.WAIT });
  await run(cluster, `${CREATE} --replicas 3 --mount src=data{{.Task.Slot}},dst=/data good:1`);
  await run(cluster, "service update --no-resolve-image --image good:2 web");
  const { nodeId } = cluster.fake.running(cluster.web.id).find(({ slot }) => slot === 2) ?? assert.fail();
  cluster.fake.setAvailability(nodeId, NodeSpec_Availability.DRAIN);
  assert.match((await run(cluster, "service rollback web")).err, /^nothing was changed.*\n.*add --detach/);
  const { code, err } = await run(cluster, "service rollback --detach web");
  assert.deepEqual([code, cluster.web.spec.task.container.image], [0, "good:1"], err);
});
