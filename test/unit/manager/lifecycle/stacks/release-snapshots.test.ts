// Tests the snapshots that a release takes before it changes anything, and that no node can hold a release up for long.

import assert from "node:assert/strict";
import { test } from "node:test";
import { PlanServiceRequest, UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { FileReference, UpdateConfig_Order } from "../../../../../proto/gen/specs.ts";
import { StackFile } from "../../../../../proto/gen/stacks.ts";
import { retainedOf } from "../../../../../proto/model/service/releases.ts";
import { Outcome } from "../../../../../proto/model/service/stack-versions.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { DATA, RewindCluster, shop, sized, withImage } from "../../../../support/clusters/rewind-cluster.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";

async function deployed(options = {}): Promise<RewindCluster> {
  const cluster = new RewindCluster();
  await cluster.deploy(1, options);
  return cluster;
}

const taken = ({ releases }: RewindCluster): readonly string[] | undefined =>
  releases[0]?.snapshots?.volumes.map(({ isTaken, name }) => `${name} ${isTaken}`);

test("one job snapshots a node's sized volumes before the migration, and an unchanged deploy takes none", async () => {
  const mounts = [sized(DATA), sized("shop_files"), local("shop_plain")];
  const cluster = await deployed({ mounts });
  await cluster.send(shop(2, { mounts }));
  cluster.run();
  assert.deepEqual(cluster.jobs(), [`snapshot ${cluster.homeId}`]);
  cluster.newLeader();
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  assert.deepEqual(taken(cluster), ["shop_data true", "shop_files true"]);
  assert.deepEqual(cluster.jobs(), []);
  await cluster.deploy(2, { mounts });
  assert.deepEqual(
    cluster.snapshots.map(({ schema }) => schema),
    ["1", "1"],
  );
  assert.match((await cluster.tsswarm("releases shop")).out, /DATA BEFORE.*\n2 .* 2 volumes .*\n1 (?!.*volume)/);
});

test("a stack with only plain volumes gets no job, and its first step begins at once", async () => {
  const mounts = [local("shop_plain")];
  const cluster = await deployed({ mounts });
  await cluster.send(shop(2, { mounts }));
  cluster.run();
  assert.deepEqual(cluster.jobs(), []);
  assert.equal(cluster.view.services.byName("shop_migrate")[0]?.spec.task.container.image, "job:2");
});

test("a node that is silent, fails or is too old delays the deploy by five seconds at most", async () => {
  const cluster = await deployed();
  for (const [version, fault] of [
    [2, "wait"],
    [3, "no space"],
    [4, undefined],
  ] as const) {
    cluster.fault = () => fault;
    if (fault === undefined) cluster.setVersion(cluster.homeId, "0.4.0");
    const startMs = cluster.nowMs;
    await cluster.send(shop(version, {}));
    cluster.until(() => cluster.schemas.get(DATA) === String(version));
    assert.equal(cluster.nowMs - startMs, fault === "wait" ? 5_000 : 0);
    assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
    assert.deepEqual(taken(cluster), ["shop_data false"]);
    assert.deepEqual([cluster.jobs(), cluster.snapshots], [[], []]);
  }
});

test("the tasks of a service update wait for its snapshots", async () => {
  const cluster = await deployed();
  const { id, meta, spec } = cluster.view.services.byName("shop_web")[0] ?? assert.fail();
  const request = UpdateServiceRequest.create({ id, version: meta.version, knowsFiles: true });
  await cluster.controlOf().updateService({ ...request, spec: withImage(spec, "web:2") }, LOCAL);
  cluster.fault = () => "wait";
  cluster.settle();
  const fresh = cluster.tasksOf(id).filter((task) => task.spec.container.image === "web:2");
  assert.deepEqual(
    fresh.map(({ desiredState }) => desiredState),
    [TaskState.READY],
  );
  cluster.fault = () => undefined;
  cluster.until(() => cluster.state === "schema:1 web:2 web:2");
  assert.deepEqual(taken(cluster), ["shop_data true"]);
});

/** Deploys a service that uses the secret and the config "shop_key", and whose new task does not wait for the old one. */
async function withFiles(): Promise<RewindCluster> {
  const cluster = new RewindCluster();
  const files = [StackFile.create({ name: "shop_key", data: Buffer.from("1") })];
  const spec = specOf("shop_app", []);
  const references = [FileReference.create({ name: "shop_key" })];
  const container = { ...spec.task.container, secrets: references, configs: references };
  const update = { ...spec.update, order: UpdateConfig_Order.START_FIRST };
  const more = [{ ...spec, update, task: { ...spec.task, container } }];
  await cluster.send({ ...shop(1, { more }), secrets: files, configs: files });
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  return cluster;
}

/** Fails if a task is started while the node has yet to take the snapshots of the newest release. */
function assertSnapshotsFirst(cluster: RewindCluster): void {
  const before = new Set(cluster.view.tasks.all().map(({ id }) => id));
  const started = (): boolean =>
    cluster.view.tasks.all().some(({ desiredState, id }) => !before.has(id) && desiredState === TaskState.RUNNING);
  cluster.fault = () => "wait";
  cluster.settle();
  assert.equal(started(), false);
  cluster.fault = () => undefined;
  cluster.until(started);
  assert.deepEqual(taken(cluster), ["shop_data true"]);
}

for (const [noun, kind] of Object.entries({ secret: FileKind.SECRET, config: FileKind.CONFIG }))
  test(`the tasks of a ${noun} set wait for its snapshots`, async () => {
    const cluster = await withFiles();
    await cluster.controlOf().setFile({ kind, ref: "shop_key", data: Buffer.from("2") }, LOCAL);
    assertSnapshotsFirst(cluster);
  });

test("the tasks of a rollback wait for its snapshots", async () => {
  const cluster = await deployed();
  await cluster.deploy(2);
  cluster.fault = () => "wait";
  assert.equal((await cluster.tsswarm("rollback shop --detach")).code, 0);
  assertSnapshotsFirst(cluster);
  assert.equal(cluster.releases[0].number, 3);
});

test("releases lists only the snapshots that a node still has, and says if it cannot ask", async () => {
  const cluster = await deployed();
  for (const version of [2, 3]) await cluster.deploy(version);
  const listed = async (): Promise<string> =>
    (await cluster.tsswarm("releases shop --format {{.Release}}:{{.Snapshots}}")).out;
  cluster.snapshots.shift();
  assert.equal(await listed(), "3:1 volume\n2:\n1:\n");
  cluster.lose(cluster.homeId);
  assert.equal(await listed(), "3:1 unreachable\n2:1 unreachable\n1:\n");
});

test("the plan of a service update waits for no snapshot", async () => {
  const cluster = await deployed();
  const { id, spec } = cluster.view.services.byName("shop_web")[0] ?? assert.fail();
  const request = { ...PlanServiceRequest.create({ id }), spec: withImage(spec, "web:2") };
  const { tasks } = await cluster.controlOf().planService(request, LOCAL);
  assert.deepEqual(
    tasks.map(({ nodeId }) => nodeId !== ""),
    [true, true],
  );
  assert.deepEqual(cluster.jobs(), []);
});

test("a run of failures does not push out the release whose snapshots precede them all", () => {
  const snapshots = { id: "", atMs: 0, volumes: [] };
  const releases = Array.from({ length: 15 }, (_, at) => {
    const outcome = at === 14 ? Outcome.COMPLETE : Outcome.ROLLED_BACK;
    return { number: 15 - at, deploymentId: "d", outcome, services: [], snapshots };
  });
  assert.deepEqual(
    retainedOf(releases)
      .slice(10)
      .map(({ number }) => number),
    [2, 1],
  );
});
