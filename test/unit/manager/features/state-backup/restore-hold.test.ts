// Tests a held restore in the leader's passes: which reported tasks are kept or adopted, which slots start, and what
// applying the backup does.

import assert from "node:assert/strict";
import { test } from "node:test";
import { taskReport } from "../../../../../agent/task-report.ts";
import { applyRestore, stateRestoreStatus } from "../../../../../manager/lifecycle/nodes/restore-hold.ts";
import {
  stateRestoreReportWrites,
  nodeReported,
} from "../../../../../manager/mechanisms/dispatcher/restore/report-writes.ts";
import { beginHold, dropEarlierHold, inheritHomes } from "../../../../../manager/features/state-backup/restore-hold.ts";
import { originOf } from "../../../../../manager/mechanisms/volumes/origin.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NodeEntry, ServiceEntry } from "../../../../../proto/gen/networks.ts";
import { FileVersion, NodeStatus_State, Task } from "../../../../../proto/gen/objects.ts";
import {
  FileReference,
  Mount,
  Mount_Type,
  NetworkAttachmentConfig,
  NodeSpec_Availability,
} from "../../../../../proto/gen/specs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../../../proto/gen/volumes.ts";
import { OLDEST_LEVEL } from "../../../../../proto/model/levels.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeFileVersion,
} from "../../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../../proto/model/restore.ts";
import { TaskState, isTerminal } from "../../../../../proto/model/task/state.ts";
import { addCluster, webSpec } from "../../../../support/manager/cluster-state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { NFS, VolumeCluster, local } from "../../../../support/clusters/volume-cluster.ts";

const DATA = { mounts: [Mount.create({ type: Mount_Type.BIND, source: "/srv/db", target: "/data" })] };

function spec(name: string, container: Parameters<typeof webSpec>[0] = {}, replicas = 1): NormalizedServiceSpec {
  const base = webSpec(container);
  const networks = [NetworkAttachmentConfig.create({ target: "net" })];
  return { ...base, name, task: { ...base.task, networks }, mode: { $case: "replicated", value: { replicas } } };
}

/** The services ran on n1 when the backup was made. It is restored, and neither n1 nor n2 has reported. */
async function restored(...specs: readonly NormalizedServiceSpec[]): Promise<FakeCluster> {
  const cluster = new FakeCluster();
  await addCluster(cluster.store);
  cluster.addNode("n1");
  cluster.createNetwork("net");
  for (const each of specs) cluster.createService(each.name, each);
  cluster.settle();
  cluster.addNode("n2");
  cluster.settle();
  cluster.nowMs += 60_000;
  await hold(cluster);
  return cluster;
}

async function hold(cluster: FakeCluster): Promise<void> {
  await dropEarlierHold(cluster.store);
  await beginHold(cluster.store, { nodeId: "m1", advertiseAddr: "10.0.0.1:2377", random: seededRandom(1) });
  cluster.newLeader();
  cluster.settle();
}

function report(cluster: FakeCluster, nodeId: string, tasks: readonly Task[], nodes: readonly NodeEntry[] = []): void {
  const writes = stateRestoreReportWrites(cluster.view, nodeId, new Map(tasks.map((task) => [task.id, task])));
  for (const write of [...writes, nodeReported(nodeId, nodes)]) cluster.commit(write);
  cluster.settle();
}

function saved(cluster: FakeCluster, service: string, slot = 1): NormalizedTask {
  const task = cluster.tasksOf(service).find((each) => each.slot === slot);
  assert.ok(task !== undefined);
  return task;
}

function younger(task: NormalizedTask, id: string, env: readonly string[] = []): NormalizedTask {
  const taskSpec = { ...task.spec, forceUpdate: 1, container: { ...task.spec.container, env } };
  return { ...task, id, generation: task.generation + 1, spec: taskSpec };
}

function at(address: string): NormalizedTask["networks"] {
  return [{ networkId: "net", addresses: [address] }];
}

/** As a node before 0.3.0 reports it. */
function bare({ id, status }: NormalizedTask): Task {
  return { ...Task.create({ id }), status };
}

/** Returns the ids of a service's tasks that are on a node and have not exited. */
function live(cluster: FakeCluster, service: string): readonly string[] {
  const tasks = cluster.tasksOf(service);
  return tasks
    .filter(({ status }) => status.state >= TaskState.ASSIGNED && !isTerminal(status.state))
    .map(({ id }) => id);
}

function waitsFor(cluster: FakeCluster, service: string): string {
  return cluster.wanted(service).find(({ status }) => status.state === TaskState.NEW)?.status.error ?? "";
}

test("no slot gets a task before every node has reported; then a restarted task is adopted and the hold ends", async () => {
  const cluster = await restored(spec("web"));
  const restarted = younger(saved(cluster, "web"), "young");
  report(cluster, "n1", []);
  assert.deepEqual(live(cluster, "web"), []);
  assert.match(waitsFor(cluster, "web"), /is waiting for a task report from host-n2/);
  report(cluster, "n2", [restarted]);
  assert.deepEqual(live(cluster, "web"), ["young"]);
  assert.equal(restoreHoldOf(cluster.view), undefined);
  assert.equal(cluster.store.needsLevel, OLDEST_LEVEL, "the preceding release can still open the state");
});

test("a changed task is kept through a change of leader, an empty slot starts, and apply stops before it starts", async () => {
  const cluster = await restored(spec("web", {}, 2));
  report(cluster, "n1", [younger(saved(cluster, "web"), "young", ["V=2"])]);
  report(cluster, "n2", []);
  cluster.newLeader();
  cluster.settle();
  const slots = (): unknown => cluster.running("web").map(({ id, slot }) => [slot, id === "young"]);
  assert.deepEqual(slots(), [
    [1, true],
    [2, false],
  ]);
  assert.deepEqual(stateRestoreStatus(cluster.view).differences, [
    { taskId: "young", name: "web.1", node: "host-n1", state: "running", reason: "differs in env" },
  ]);
  cluster.stubborn.add("web");
  await applyRestore(cluster.store);
  cluster.settle();
  assert.match(waitsFor(cluster, "web"), /is waiting for task young on host-n1 to stop/);
  cluster.stubborn.clear();
  cluster.settle();
  assert.deepEqual(slots(), [
    [1, false],
    [2, false],
  ]);
  assert.equal(restoreHoldOf(cluster.view), undefined);
});

test("keeps extra replicas, and a task on a node that is drained in the backup", async () => {
  const cluster = await restored(spec("web"), spec("api"));
  const [web, api] = [saved(cluster, "web"), saved(cluster, "api")];
  cluster.setAvailability("n2", NodeSpec_Availability.DRAIN);
  report(cluster, "n1", [web, { ...web, id: "second", slot: 2, networks: at("10.0.0.50/16") }]);
  report(cluster, "n2", [younger(api, "moved")]);
  assert.deepEqual([live(cluster, "web"), live(cluster, "api")], [[web.id, "second"], ["moved"]]);
  assert.equal(stateRestoreStatus(cluster.view).differences.length, 2);
});

test("the backup's services get neither the data nor the addresses of a service that was recreated since", async () => {
  const cluster = await restored(spec("db", DATA), spec("web"));
  const [own, virtual] = ["10.0.0.6/16", "10.0.0.7/16"];
  const renamed = { ...saved(cluster, "db"), id: "young", serviceId: "pg", serviceName: "pg", networks: at(own) };
  const entry = { ...ServiceEntry.create({ id: "pg" }), virtualAddresses: [{ networkId: "net", address: virtual }] };
  const [page] = taskReport([renamed], { services: new Map([["pg", entry]]), networks: new Map(), nodes: new Map() });
  report(cluster, "n1", page?.tasks ?? []);
  report(cluster, "n2", []);
  cluster.scale("web", 8);
  cluster.settle();
  assert.deepEqual([live(cluster, "db"), live(cluster, "pg")], [[], ["young"]]);
  const given = cluster.running("web").flatMap((task) => task.networks.flatMap(({ addresses }) => addresses));
  assert.equal(given.length, 8);
  assert.ok(given.includes("10.0.0.8/16"), "the search went past both");
  assert.ok(!given.includes(own) && !given.includes(virtual), given.join());
});

test("a task with data waits for a node that is down or not in the backup, and one without starts", async () => {
  const cluster = await restored(spec("db", DATA), spec("web"));
  report(cluster, "n1", [], [NodeEntry.create({ id: "n3", hostname: "joined-later" })]);
  cluster.setState("n2", NodeStatus_State.DOWN);
  cluster.settle();
  assert.equal(cluster.running("web").length, 1);
  assert.match(waitsFor(cluster, "db"), /may run on host-n2/);
  cluster.removeNode("n2");
  cluster.settle();
  assert.match(waitsFor(cluster, "db"), /may run on joined-later/);
  await applyRestore(cluster.store);
  cluster.settle();
  assert.equal(cluster.running("db").length, 1);
});

test("an unidentified task holds back the slots that it may fill, and no others", async () => {
  const cluster = await restored(spec("db", DATA), spec("gone"), spec("crashed"), spec("up", DATA));
  const failed = (task: NormalizedTask): Task =>
    bare({ ...task, status: { ...task.status, state: TaskState.FAILED, atMs: cluster.nowMs - 1_000 } });
  const up = saved(cluster, "up");
  report(cluster, "n1", [failed(saved(cluster, "db")), failed(saved(cluster, "crashed")), bare(up)]);
  report(cluster, "n2", [bare({ ...up, id: "young" })]);
  cluster.report(up, TaskState.FAILED);
  cluster.settle();
  const counts = (): unknown => ["db", "gone", "crashed", "up"].map((name) => cluster.running(name).length);
  assert.deepEqual(counts(), [0, 0, 1, 1]);
  await applyRestore(cluster.store);
  cluster.settle();
  assert.deepEqual(counts(), [1, 1, 1, 1]);
  assert.equal(cluster.view.tasks.get("young"), undefined);
});

test("updating a service to match its retained task adopts the task, and removing the service stops it", async () => {
  const cluster = await restored(spec("web"), spec("api"));
  report(cluster, "n1", [younger(saved(cluster, "web"), "w", ["V=2"]), younger(saved(cluster, "api"), "a", ["V=2"])]);
  report(cluster, "n2", []);
  cluster.updateService("web", () => spec("web", { env: ["V=2"] }));
  cluster.removeService("api");
  cluster.settle();
  assert.deepEqual([live(cluster, "web"), cluster.tasksOf("api")], [["w"], []]);
  assert.equal(restoreHoldOf(cluster.view), undefined);
});

test("a task without a node in the backup may be running, and a backup taken during a hold starts a new hold", async () => {
  const cluster = await restored();
  cluster.createService("web", { ...spec("web"), task: webSpec().task });
  cluster.settle();
  const pending = saved(cluster, "web");
  await hold(cluster);
  const started = { ...pending, status: { ...pending.status, state: TaskState.RUNNING, error: "", why: undefined } };
  report(cluster, "n1", [started, { ...started, id: "second", slot: 2 }]);
  assert.deepEqual(live(cluster, "web"), [pending.id, "second"]);
  await hold(cluster);
  assert.deepEqual(live(cluster, "web"), [pending.id]);
});

test("a task that waited for its restart delay in the backup is not started beside its successor", async () => {
  const cluster = new VolumeCluster();
  const first = cluster.start("db", [NFS]);
  cluster.report(first, TaskState.FAILED);
  while (cluster.run() || cluster.step());
  const [prepared] = cluster.wanted("db");
  assert.equal(prepared?.status.state, TaskState.READY);
  await hold(cluster);
  const other = prepared.nodeId === "a" ? "b" : "a";
  report(cluster, prepared.nodeId, [prepared]);
  for (const id of ["a", "b", "c"].filter((each) => each !== prepared.nodeId))
    report(cluster, id, id === other ? [younger({ ...first, generation: prepared.generation }, "young", ["V=2"])] : []);
  assert.deepEqual(live(cluster, "db"), ["young"]);
});

test("the status names the services whose secrets the backup did not hold", async () => {
  const cluster = await restored(spec("web"));
  cluster.createService(
    "db",
    spec("db", { secrets: [FileReference.create({ id: "s", name: "password", version: 1 })] }),
  );
  cluster.commit((tx) => tx.fileVersions.create(normalizeFileVersion(FileVersion.create({ id: "s.1", fileId: "s" }))));
  assert.deepEqual(stateRestoreStatus(cluster.view).servicesWithoutSecrets, [{ service: "db", secrets: ["password"] }]);
});

for (const env of [[], ["V=2"]])
  test(`the home of a volume follows a younger task on another node (${env.length === 0 ? "adopted" : "kept"})`, async () => {
    const cluster = new VolumeCluster();
    const before = cluster.start("db", [local("data")]);
    const moved = before.nodeId === "a" ? "b" : "a";
    await hold(cluster);
    for (const id of ["a", "b", "c"]) report(cluster, id, id === moved ? [younger(before, "young", env)] : []);
    assert.deepEqual(live(cluster, "db"), ["young"]);
    await applyRestore(cluster.store);
    cluster.settle();
    assert.equal(cluster.first("db").id === "young", env.length === 0);
    assert.equal(cluster.first("db").nodeId, moved);
    assert.deepEqual(cluster.copies("data"), [`${before.nodeId}: stale`, `${moved}: db`].sort());
  });

test("a restoring host inherits the homes that it had under the same name and address", async () => {
  const cluster = new VolumeCluster();
  const { nodeId } = cluster.start("db", [local("data")]);
  cluster.changeNode(nodeId, (node) => ({ ...node, status: { ...node.status, addr: "10.0.0.1" } }));
  cluster.addNode("m1");
  const self = { nodeId: "m1", advertiseAddr: "10.0.0.1:2377", hostname: `host-${nodeId}` };
  await inheritHomes(cluster.store, { ...self, hostname: "another" });
  await inheritHomes(cluster.store, { ...self, advertiseAddr: "10.0.0.2:2377" });
  assert.deepEqual(cluster.copies("data"), [`${nodeId}: db`]);
  const origins = cluster.view.volumes.all().map(originOf);
  await inheritHomes(cluster.store, self);
  assert.deepEqual(cluster.view.volumes.all().map(originOf), origins);
  await hold(cluster);
  for (const id of ["m1", "a", "b", "c"].filter((each) => each !== nodeId)) report(cluster, id, []);
  assert.deepEqual([cluster.first("db").nodeId, cluster.first("db").volumes?.required], ["m1", ["data"]]);
});

test("a lost node holds back neither a global service nor replicas that share their data", async () => {
  const global = { ...spec("logs", DATA), mode: { $case: "global", value: {} } } as const;
  const cluster = await restored(global, spec("web", DATA, 2));
  report(cluster, "n1", []);
  cluster.setState("n2", NodeStatus_State.DOWN);
  cluster.settle();
  const onFirst = (name: string): number => cluster.running(name).filter(({ nodeId }) => nodeId === "n1").length;
  assert.deepEqual([onFirst("logs"), onFirst("web")], [1, 2]);
});

/** A later task of the slot that a power cut ended, as its node reports it. */
function ended(task: NormalizedTask, id: string, laterMs: number): readonly Task[] {
  const meta = { ...task.meta, createdAtMs: task.meta.createdAtMs + laterMs };
  const failed = { ...younger(task, id), meta, status: { ...task.status, state: TaskState.FAILED } };
  return [...taskReport([failed], undefined)].flatMap(({ tasks }) => tasks);
}

/** The database ran on a when the backup was made. */
async function restoredDatabase(): Promise<{ readonly cluster: VolumeCluster; readonly before: NormalizedTask }> {
  const cluster = new VolumeCluster();
  const before = cluster.start("db", [local("data")]);
  assert.equal(before.nodeId, "a");
  cluster.nowMs += 60_000;
  await hold(cluster);
  return { cluster, before };
}

for (const order of ["abc", "cba", "bca"])
  test(`after a power cut, the home follows the last task that used the volume (reports from ${order})`, async () => {
    const { cluster, before } = await restoredDatabase();
    const laterMs = new Map([
      ["a", 1_000],
      ["b", 3_000],
      ["c", 2_000],
    ]);
    for (const id of order) report(cluster, id, ended(before, `on${id}`, laterMs.get(id) ?? 0));
    assert.equal(cluster.first("db").nodeId, "b");
    assert.equal(restoreHoldOf(cluster.view), undefined);
  });

test("a younger task that has ended does not take the home from a task that still runs", async () => {
  const { cluster, before } = await restoredDatabase();
  report(cluster, "b", ended(before, "young", 1_000));
  report(cluster, "c", []);
  report(cluster, "a", [before]);
  assert.deepEqual([live(cluster, "db"), cluster.copies("data")], [[before.id], ["a: db"]]);
});

test("a task takes the home from a copy with an epoch only if it is younger, and its own copy is not sealed", async () => {
  const { ACTIVE, SEALED } = VolumeDisk_State;
  for (const [state, laterMs, home] of [
    [ACTIVE, 1_000, "b"],
    [SEALED, 9_000, "b"],
    [ACTIVE, 9_000, "c"],
  ] as const) {
    const { cluster, before } = await restoredDatabase();
    const epoch = Math.floor(before.meta.createdAtMs / 1_000) + 5;
    cluster.addCopy("data", "b", { disk: VolumeDisk.create({ lineage: "x", epoch }) });
    cluster.addCopy("data", "c", { disk: VolumeDisk.create({ state }) });
    for (const id of ["a", "b", "c"]) report(cluster, id, id === "c" ? ended(before, "young", laterMs) : []);
    assert.equal(cluster.first("db").nodeId, home);
  }
});

test("the home follows the task of a service that was created again under its name", async () => {
  const { cluster, before } = await restoredDatabase();
  const young = { ...younger(before, "young"), serviceId: "again" };
  for (const id of ["a", "b", "c"]) report(cluster, id, id === "b" ? [young] : []);
  await applyRestore(cluster.store);
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
});

test("a node that boots after the restore and finds its task dead does not prove that nothing replaced it", async () => {
  const cluster = await restored(spec("db", DATA));
  const db = saved(cluster, "db");
  cluster.nowMs += 5_000;
  report(cluster, "n1", [bare({ ...db, status: { ...db.status, state: TaskState.FAILED, atMs: cluster.nowMs } })]);
  report(cluster, "n2", [bare({ ...db, id: "young" })]);
  assert.deepEqual(live(cluster, "db"), []);
  assert.match(waitsFor(cluster, "db"), /task young on host-n2 .* may run in its place/);
});

for (const holder of ["node", "service"])
  test(`a kept task keeps the address that it took over from a ${holder} that was removed after the backup`, async () => {
    const cluster = await restored(spec("web"));
    const { networks, nodes, services } = cluster.view;
    const held = (): readonly string[] =>
      (holder === "node"
        ? nodes.get("n2")?.ingressAddresses
        : services.get("web")?.endpoint?.virtualAddresses.map(({ address }) => address)) ?? [];
    const addresses = held();
    const networkId = holder === "node" ? (networks.byName("ingress")[0]?.id ?? "") : "net";
    const task = { ...saved(cluster, "web"), id: "young", serviceId: "new", serviceName: "new" };
    report(cluster, "n1", [{ ...task, spec: webSpec().task, networks: [{ networkId, addresses }] }]);
    cluster.setState("n2", NodeStatus_State.DOWN);
    cluster.settle();
    assert.deepEqual(cluster.view.tasks.get("young")?.networks, [{ networkId, addresses }]);
    assert.ok(held().length > 0 && !held().some((address) => addresses.includes(address)), held().join());
  });
