// Where restores, replicas, failovers and moves may put a volume's data, with and without a service.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { deployerControl } from "../../../../../../manager/control/deployer/control.ts";
import { placeRestore } from "../../../../../../manager/mechanisms/volumes/backups/restore-target.ts";
import { RestoreVolumeRequest } from "../../../../../../proto/gen/backup-control.ts";
import { NodeRole, NodeSpec_Availability, TaskSpec } from "../../../../../../proto/gen/specs.ts";
import { User, UserRole } from "../../../../../../proto/gen/users.ts";
import type { NormalizedNode, NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { MoveCluster } from "../../../../../support/clusters/move-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { withWireGuard } from "../../../../../support/fixtures/tunnel-nodes.ts";
import { type VolumeCluster, local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const NOT_C = { constraints: ["node.id!=c"] };
const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;

function withTask(
  spec: NormalizedServiceSpec,
  more: Parameters<typeof TaskSpec.fromPartial>[0],
): NormalizedServiceSpec {
  const {
    networks,
    placement = spec.task.placement,
    reservations = spec.task.reservations,
  } = TaskSpec.fromPartial(more);
  const container = { ...spec.task.container, usernsMode: more.container?.usernsMode ?? "" };
  return { ...spec, task: { ...spec.task, container, networks, placement, reservations } };
}

function describeNode(cluster: VolumeCluster, id: string, more: Partial<NormalizedNode["description"]>): void {
  cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, ...more } }));
}

function remove(cluster: VolumeCluster, id: string): void {
  cluster.removeService(id);
  cluster.settle(60_000);
  cluster.newLeader();
}

/** The services' volumes have backups, and their only node is gone. The other nodes are paused. */
async function afterLoss(t: TestContext, specs: readonly NormalizedServiceSpec[]): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  for (const id of ["b", "c"]) cluster.setAvailability(id, PAUSE);
  for (const spec of specs) cluster.createService(spec.name, spec);
  await cluster.pass();
  for (const { name } of cluster.view.volumes.all()) cluster.addBackup({ volume: name });
  cluster.removeNode("a");
  await cluster.pass();
  return cluster;
}

const NEEDS = {
  constraint: { placement: NOT_C },
  platform: { placement: { imagePlatforms: [{ os: "linux", architecture: "arm64" }] } },
  "encrypted network": { networks: [{ target: "secret" }] },
  "user namespace": { container: { usernsMode: "private" } },
};

for (const [what, needs] of Object.entries(NEEDS))
  test(`a service's ${what} keeps restores and replicas off a node, also after its removal`, async (t) => {
    const cluster = await BackupCluster.open(t);
    const platform = { os: "linux", architecture: "arm64" };
    for (const id of ["a", "b"])
      describeNode(cluster, id, { platform, userNamespaces: true, tunnel: withWireGuard(id).tunnel });
    cluster.createNetwork("secret", { options: { encrypted: "" } });
    cluster.createService("db", withTask(specOf("db", [replicated("data")]), needs));
    await cluster.pass();
    await cluster.ok("backup data");
    await cluster.fails("restore data --overwrite --node c", /node host-c cannot run service db/);
    const inherited = /keeps the placement of service db, which excludes node host-c/;
    await cluster.fails("restore data --as old --node c", inherited);
    remove(cluster, "db");
    await cluster.fails("restore data --overwrite --node c", inherited);
    await cluster.ok("restore data --as old --node a");
    cluster.setDisk("a.old", { capacityBytes: 1e9, replicas: 3 });
    await cluster.pass();
    cluster.setAvailability("b", DRAIN);
    await cluster.pass();
    for (const name of ["data", "old"]) assert.deepEqual(cluster.states(name), ["a: active", "b: replica"]);
  });

test("a removed service's replica is replaced on a node that it allowed, unless its needs are unknown", () => {
  for (const isKnown of [true, false]) {
    const cluster = new EpochCluster();
    cluster.start("db", [replicated("data")]);
    remove(cluster, "db");
    if (!isKnown) cluster.commit((tx) => tx.volumes.all().map((copy) => tx.volumes.update({ ...copy, needs: [] })));
    cluster.setAvailability("b", DRAIN);
    cluster.settle();
    assert.deepEqual(cluster.jobs(), [isKnown ? "replicate c" : "replicate b"]);
  }
});

test("a node that no longer meets the constraints gets no more data, even without a replacement", () => {
  const cluster = new EpochCluster();
  cluster.start("db", [replicated("data")], { constraints: ["node.id!=c", "node.labels.fit!=no"] });
  cluster.changeNode("b", (node) => ({ ...node, spec: { ...node.spec, labels: { fit: "no" } } }));
  cluster.settle();
  assert.deepEqual([cluster.jobs(), cluster.states("data")], [[], ["a: active", "b: replica"]]);
});

test("a failover needs room for the task", () => {
  const cluster = new EpochCluster();
  const large = { reservations: { memoryBytes: 5e9 } };
  cluster.createService("db", withTask(specOf("db", [replicated("data")]), large));
  cluster.settle();
  cluster.createService("hog", withTask(specOf("hog", [], { constraints: ["node.id==b"] }), large));
  cluster.lose("a");
  cluster.settle();
  assert.throws(() => cluster.failover("data", { force: true }), /node host-b cannot run service db .*memory/);
  remove(cluster, "hog");
  cluster.failover("data", { force: true });
  cluster.settle(60_000);
  assert.equal(cluster.first("db").nodeId, "b");
});

test("moves keep the needs of every removed service, until another service mounts the volume", () => {
  const cluster = new MoveCluster();
  cluster.start("db", [local("data")], NOT_C);
  cluster.start("app", [local("data")]);
  for (const id of ["db", "app"]) remove(cluster, id);
  cluster.move("data", "b");
  cluster.settle();
  assert.throws(() => cluster.move("data", "c"), /keeps the placement of service db/);
  cluster.createService("next", specOf("next", [local("data")], { replicas: 0 }));
  cluster.move("data", "c");
  cluster.settle();
  cluster.scale("next", 1);
  cluster.settle();
  assert.equal(cluster.first("next").nodeId, "c");
});

test("a volume remembers its service's needs", () => {
  const cluster = new EpochCluster();
  cluster.start("db", [local("data")], NOT_C);
  assert.deepEqual(cluster.view.volumes.get("a.data")?.needs[0]?.constraints, NOT_C.constraints);
});

test("a deployer's limits apply to a volume that no service has used", async (t) => {
  const cluster = await BackupCluster.open(t);
  const role = NodeRole.MANAGER;
  cluster.changeNode("a", (node) => ({ ...node, role, spec: { ...node.spec, role } }));
  for (const id of ["a", "c"]) describeNode(cluster, id, { userNamespaces: true });
  cluster.addBackup({ volume: "shop_data", stack: "shop" });
  const limits = { excludeManagers: true, requireUserns: true };
  const user = User.fromPartial({ id: "u1", spec: { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"], limits } });
  const control = deployerControl(cluster.deps, normalizeUser(user));
  const restore = async (nodeRef: string): Promise<unknown> =>
    control.restoreVolume(RestoreVolumeRequest.create({ volume: "shop_data", nodeRef }), LOCAL);
  for (const id of ["a", "b"]) await assert.rejects(restore(id), /a deployer's limits keep volume shop_data off/);
  await restore("");
  await cluster.pass();
  cluster.setDisk("c.shop_data", { capacityBytes: 1e9, replicas: 2 });
  await cluster.pass();
  assert.deepEqual(cluster.states("shop_data"), ["c: active"]);
});

test("restores wait for a node, spread like their tasks, and keep each task's volumes together", async (t) => {
  const mounts = [local("data{{.Task.Slot}}"), local("wal{{.Task.Slot}}")];
  const cluster = await afterLoss(t, [specOf("db", mounts, { replicas: 2 })]);
  assert.equal(placeRestore(cluster.view, { name: "data1", node: undefined, isSized: false }).kind, "waiting");
  await cluster.fails("restore data1 --node b", /node host-b takes no tasks/);
  for (const id of ["b", "c"]) {
    cluster.setAvailability(id, ACTIVE);
    cluster.silent.add(id);
  }
  for (const name of ["data1", "wal2", "data2", "wal1"]) await cluster.ok(`restore ${name} -d`);
  cluster.silent.clear();
  await cluster.pass();
  assert.deepEqual(new Set(cluster.running("db").map(({ nodeId }) => nodeId)), new Set(["b", "c"]));
});

test("a restore in progress takes the room of its task", async (t) => {
  const specs = ["one", "two"].map((name) =>
    withTask(specOf(name, [local(name)]), { reservations: { memoryBytes: 3e9 } }),
  );
  const cluster = await afterLoss(t, specs);
  describeNode(cluster, "b", { resources: specs[0]?.task.reservations });
  cluster.setAvailability("b", ACTIVE);
  cluster.silent.add("b");
  await cluster.ok("restore one -d");
  await cluster.fails("restore two -d", /node host-b cannot run service two .*memory/);
});

test("a restore suits the services that share the task's other volumes", async (t) => {
  const shipper = specOf("shipper", [local("wal")], { constraints: ["node.id!=b"] });
  const cluster = await afterLoss(t, [specOf("db", [local("data"), local("wal")]), shipper]);
  for (const id of ["b", "c"]) cluster.setAvailability(id, ACTIVE);
  for (const name of ["data", "wal"]) await cluster.ok(`restore ${name}`);
  assert.deepEqual([cluster.first("db").nodeId, cluster.first("shipper").nodeId], ["c", "c"]);
});
