// Where replicas are kept, and failover to them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { storeReports } from "../../../../../manager/mechanisms/volumes/reports.ts";
import { failoverProgress } from "../../../../../manager/lifecycle/volumes/failover/progress.ts";
import { statusOf } from "../../../../../manager/lifecycle/volumes/status.ts";
import { neededVolumes } from "../../../../../manager/mechanisms/dispatcher/volume-reports.ts";
import { commitEvents } from "../../../../../manager/features/events/commit-events.ts";
import { activateCopy } from "../../../../../manager/mechanisms/volumes/epochs/activate.ts";
import { planReplication } from "../../../../../manager/mechanisms/volumes/replicas/replication.ts";
import { sourcesOf } from "../../../../../manager/mechanisms/volumes/replicas/jobs.ts";
import { REPLACE_AFTER_MS } from "../../../../../manager/mechanisms/volumes/replicas/placement.ts";
import { homeWarnings } from "../../../../../manager/mechanisms/volumes/warnings.ts";
import { type Mount, NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { VolumeMove, VolumeMove_Phase } from "../../../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../../../proto/gen/volumes.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { replicaHealth } from "../../../../../proto/model/volume/replica-health.ts";
import { EpochCluster, replicated } from "../../../../support/clusters/epoch-cluster.ts";
import { assertProperty, fc } from "../../../../support/fast-check.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";

/** The service db runs on node a. The first replica is on b. */
function running(mounts: readonly Mount[] = [replicated("data")], policy?: VolumePolicy): EpochCluster {
  const cluster = new EpochCluster(policy);
  assert.equal(cluster.start("db", mounts).nodeId, "a");
  return cluster;
}

function remount(cluster: EpochCluster, mount: Mount): void {
  cluster.updateService("db", () => specOf("db", [mount]));
  cluster.settle();
}

function healthOf({ nowMs, view }: EpochCluster): readonly string[] {
  const health = replicaHealth({ copies: view.volumes.all(), services: view.services.all() }, nowMs);
  return health.map(({ message, state }) => message || state);
}

function isPrunable({ view }: EpochCluster, nodeId: string): boolean {
  const node = view.nodes.get(nodeId);
  assert.ok(node);
  return neededVolumes(view, node, ["data"]).names.length === 0;
}

test("a sized volume goes only to nodes with btrfs", () => {
  const cluster = new EpochCluster();
  for (const id of ["a", "b", "c"]) cluster.setBtrfs(id, false);
  cluster.createService("db", specOf("db", [replicated("data")]));
  cluster.settle();
  assert.equal(cluster.reasonOf("db"), "no suitable node (no btrfs for a volume with a size on 3 nodes)");
  cluster.setBtrfs("c", true);
  cluster.settle();
  assert.deepEqual([cluster.states("data"), healthOf(cluster)], [["c: active"], ["volume data has 0 of 1 replicas"]]);
});

test("a replica avoids an unrelated volume and nodes where the service cannot run", () => {
  const cluster = new EpochCluster();
  cluster.addNode("d");
  cluster.setBtrfs("d", true);
  cluster.silent.add("a");
  cluster.start("db", [replicated("data", { replicas: "3" })], { constraints: ["node.id!=c"] });
  cluster.setDisk("b.data", {});
  cluster.settle();
  cluster.silent.clear();
  cluster.settle();
  assert.deepEqual(cluster.jobs(), ["replicate d"]);
  assert.match(healthOf(cluster).join(), /has 1 of 2 replicas; host-b cannot take one, because it has an unrelated/);
});

test("the service's options change the number of replicas and grow the volume, and a surplus replica is prunable", () => {
  const cluster = running();
  assert.deepEqual([cluster.jobs(), healthOf(cluster)], [["replicate b"], ["ok"]]);
  remount(cluster, replicated("data", { replicas: "3", size: "2G" }));
  assert.deepEqual(cluster.jobs(), ["replicate b", "replicate c"]);
  assert.equal(cluster.disks.get("a.data")?.capacityBytes, 2 ** 31);
  remount(cluster, replicated("data"));
  assert.equal(cluster.disks.get("a.data")?.capacityBytes, 2 ** 31);
  assert.deepEqual(
    [cluster.jobs(), isPrunable(cluster, "b"), isPrunable(cluster, "c")],
    [["replicate b"], false, true],
  );
  cluster.lose("a");
  assert.equal(isPrunable(cluster, "c"), false);
});

test("a replica may skip the trash only while its home's node is ready", () => {
  const cluster = running();
  const superseded = (nodeId: string): readonly string[] => {
    const node = cluster.view.nodes.get(nodeId);
    assert.ok(node);
    return neededVolumes(cluster.view, node, ["data"]).superseded;
  };
  assert.deepEqual([superseded("a"), superseded("b")], [[], ["data"]]);
  cluster.lose("a");
  assert.deepEqual(superseded("b"), []);
});

test("a replica is replaced after a drain, downtime or failures, and kept until the new one is complete", () => {
  const causes: readonly ((cluster: EpochCluster) => void)[] = [
    (cluster) => cluster.setAvailability("b", NodeSpec_Availability.DRAIN),
    (cluster) => cluster.lose("b"),
    (cluster) => cluster.broken.set("b", "the disk is full"),
  ];
  for (const cause of causes) {
    const cluster = running();
    cluster.silent.add("c");
    cause(cluster);
    cluster.settle(1_000);
    if (cause !== causes[0]) assert.deepEqual(cluster.jobs(), ["replicate b"]);
    cluster.settle(REPLACE_AFTER_MS);
    assert.deepEqual([cluster.jobs(), isPrunable(cluster, "b")], [["replicate b", "replicate c"], false]);
    cluster.silent.clear();
    cluster.settle();
    assert.deepEqual(cluster.jobs(), ["replicate c"]);
  }
});

test("while the home is down, the task waits under both policies and the replica ages in place", () => {
  for (const policy of [VolumePolicy.WAIT, VolumePolicy.EMPTY]) {
    const cluster = running(undefined, policy);
    cluster.lose("a");
    cluster.settle();
    cluster.settle(3_600_000);
    assert.match(cluster.reasonOf("db"), /which is down: .*"tsswarm volume failover data --force"/);
    assert.deepEqual(cluster.jobs(), ["replicate b"]);
    assert.deepEqual(healthOf(cluster), ["the replica of volume data on host-b is about an hour old"]);
  }
});

test("a directory that stays plain gets a warning and counts as a missing replica", () => {
  const cluster = running([local("data")]);
  remount(cluster, { ...replicated("data"), volumeStaysPlain: true });
  const warnings = homeWarnings(cluster.view, cluster.service("db").spec);
  assert.match(warnings.join(), /^volume data on host-a is a plain directory.*to convert it, deploy/);
  assert.deepEqual([cluster.jobs(), healthOf(cluster)], [[], warnings]);
});

test("a service whose nodes each have their own copy gets a warning and no replicas", () => {
  const cluster = new EpochCluster();
  cluster.exempt.add("web");
  cluster.start("web", [replicated("data")], { replicas: 2 });
  assert.match(homeWarnings(cluster.view, cluster.service("web").spec).join(), /gets no replicas of volume data/);
  assert.deepEqual([cluster.jobs(), healthOf(cluster)], [[], []]);
});

test("a forced failover replaces the task at once, and the returning node becomes the replica", () => {
  const cluster = running();
  const old = cluster.first("db");
  assert.throws(() => cluster.failover("data", { force: true }), /is available: .*"tsswarm volume move data host-b"/);
  assert.throws(() => cluster.use("data", "b"), /is a replica: .*volume failover data --node host-b/);
  cluster.lose("a", true);
  cluster.settle(90_000);
  assert.throws(() => cluster.failover("data"), /db\.1 may still be writing .* then add --force/);
  const plan = cluster.failover("data", { dryRun: true });
  assert.deepEqual([plan.hostname, plan.replicas], ["host-b", [{ name: "data", ageMs: 90_000 }]]);
  assert.match(plan.warnings.join(), /still responds/);
  cluster.failover("data", { force: true });
  const progress = (): unknown => failoverProgress(cluster.view, { nodeId: "b", names: ["data"] });
  assert.deepEqual(progress(), { waitingFor: "host-b to promote volume data", error: "" });
  cluster.lose("c");
  cluster.settle();
  assert.deepEqual([cluster.first("db").nodeId, progress()], ["b", { waitingFor: "", error: "" }]);
  cluster.bringBack("a");
  cluster.exempt.add("db");
  cluster.settle();
  assert.equal(cluster.view.tasks.get(old.id)?.status.state, TaskState.SHUTDOWN);
  assert.equal(cluster.first("db").nodeId, "b");
  const statuses = cluster.view.volumes
    .all()
    .map((copy) => `${copy.nodeId} ${statusOf(cluster.view, copy, new Set())}`);
  assert.deepEqual([statuses.sort(), healthOf(cluster)], [["a replica", "b home"], ["ok"]]);
});

test("a failover warns that a host behind NAT may be up", () => {
  const cluster = running();
  cluster.lose("a", true);
  cluster.moveBehindNat("a");
  cluster.settle();
  assert.deepEqual(cluster.failover("data", { dryRun: true }).warnings, [
    "the host of host-a may still be up behind NAT, with its containers running",
  ]);
});

test("a reported exit needs no --force, but a forgotten or orphaned task does", () => {
  const exited = running();
  exited.report(exited.first("db"), TaskState.SHUTDOWN);
  exited.lose("a");
  exited.settle(10_000);
  exited.failover("data");
  exited.settle(10_000);
  assert.equal(exited.first("db").nodeId, "b");
  const removed = running();
  removed.removeNode("a");
  removed.settle(10_000);
  assert.throws(() => removed.failover("data"), /add --force/);
  removed.failover("data", { force: true });
  removed.settle(10_000);
  assert.deepEqual([removed.first("db").nodeId, removed.jobs()], ["b", ["replicate c"]]);
});

test("a home whose disk is lost fails over without --force once its task has exited", () => {
  const cluster = running();
  cluster.disks.delete("a.data");
  cluster.settle();
  assert.throws(() => cluster.failover("data", { force: true }), /still in use on host-a/);
  cluster.report(cluster.first("db"), TaskState.FAILED);
  cluster.settle(10_000);
  cluster.failover("data");
  cluster.settle(10_000);
  assert.equal(cluster.first("db").nodeId, "b");
});

test("the volumes of one task are replicated to the same node and fail over together", () => {
  const cluster = running([replicated("data"), replicated("files")]);
  assert.deepEqual(cluster.jobs(), ["replicate b", "replicate b"]);
  cluster.lose("a");
  assert.deepEqual(
    cluster.failover("files", { force: true }).replicas.map(({ name }) => name),
    ["files", "data"],
  );
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
  const partial = running([replicated("data"), local("files")]);
  partial.lose("a");
  assert.throws(
    () => partial.failover("data", { force: true }),
    /no complete replica of volume files, which must stay/,
  );
  assert.match(homeWarnings(partial.view, partial.service("db").spec).join(), /cannot fail over.* files/);
});

test("each slot fails over on its own, to the freshest complete replica", () => {
  const cluster = new EpochCluster();
  cluster.start("db", [replicated("data-{{.Task.Slot}}", { replicas: "3" })], { replicas: 2 });
  assert.equal(cluster.jobs().length, 4);
  cluster.silent.add("b");
  cluster.settle(30_000);
  cluster.silent.clear();
  cluster.lose("a");
  assert.match(cluster.failover("data-1", { dryRun: true, nodeRef: "b" }).warnings.join(), /host-c has a fresher/);
  cluster.setDisk("b.data-1", { replicatedAtMs: 0 });
  cluster.settle();
  assert.throws(() => cluster.failover("data-1", { force: true, nodeRef: "b" }), /host-b has no complete replica/);
  assert.equal(cluster.failover("data-1", { force: true }).replicas.length, 1);
  cluster.settle();
  assert.deepEqual(
    cluster.running("db").map(({ nodeId }) => nodeId),
    ["c", "b"],
  );
});

test("in any history, tasks start only on the latest promoted copy, and the replica comes back", async () => {
  const node = fc.constantFrom("a", "b", "c");
  const kind = fc.constantFrom("lose", "return", "failover", "fail jobs", "recover", "crash", "leader", "wait");
  const events = fc.array(fc.tuple(kind, node, fc.nat(8)), { minLength: 5, maxLength: 20 });
  const check = (history: readonly (readonly [string, string, number])[]): void => {
    const cluster = running(undefined, VolumePolicy.EMPTY);
    cluster.exempt.add("db");
    let home = "a";
    cluster.fate = ({ desiredState, nodeId, status }) => {
      const starts = status.state === TaskState.READY && desiredState === TaskState.RUNNING;
      if (starts) assert.equal(nodeId, home);
      return undefined;
    };
    const failover = (): void => {
      const isDown = cluster.view.nodes.get(home)?.status.downAtMs !== undefined;
      const isUp = (id: string): boolean => cluster.view.nodes.get(id)?.status.downAtMs === undefined;
      const replicas = cluster.view.volumes.all().filter(({ disk, nodeId }) => disk?.replicatedAtMs && isUp(nodeId));
      if (isDown && replicas.some(({ nodeId }) => nodeId !== home))
        home = cluster.failover("data", { force: true }).nodeId;
    };
    for (const [event, id, steps] of history) {
      if (event === "lose") cluster.lose(steps % 2 === 0 ? home : id);
      else if (event === "return") cluster.bringBack(id);
      else if (event === "failover") failover();
      else if (event === "fail jobs") cluster.broken.set(id, "broken");
      else if (event === "recover") cluster.broken.delete(id);
      else if (event === "crash") for (const task of cluster.running("db")) cluster.report(task, TaskState.FAILED);
      else if (event === "leader") cluster.newLeader();
      cluster.nowMs += event === "wait" ? REPLACE_AFTER_MS : 1_000;
      for (let step = 0; step < steps; step += 1) if (!cluster.run()) cluster.step();
    }
    cluster.broken.clear();
    for (const id of ["a", "b", "c"]) cluster.bringBack(id);
    for (let round = 0; round < 3; round += 1) cluster.settle(REPLACE_AFTER_MS);
    const active = [...cluster.disks].filter(([, { state }]) => state === VolumeDisk_State.ACTIVE);
    assert.deepEqual([active.map(([id]) => id), cluster.first("db").nodeId], [[`${home}.data`], home]);
    assert.deepEqual([cluster.jobs().length, healthOf(cluster)], [1, ["ok"]]);
  };
  await assertProperty(fc.property(events, check), { numRuns: 15 });
});

test("replicas follow a move to their own node", () => {
  const cluster = running();
  const move = { ...VolumeMove.create(), id: "move", volumes: ["data"], sourceNodeId: "a", targetNodeId: "b" };
  const desiredWith = (phase: VolumeMove_Phase): readonly string[] =>
    cluster.commit((tx) => {
      tx.volumeMoves.create(withMeta({ ...move, phase }));
      const { jobs } = planReplication(tx, sourcesOf(tx, "data"), cluster.stallClock.read(tx.atMs));
      tx.volumeMoves.remove(move.id);
      return jobs.map(({ nodeId }) => nodeId);
    });
  assert.deepEqual([desiredWith(VolumeMove_Phase.PREPARING), desiredWith(VolumeMove_Phase.COPYING)], [["b"], []]);
  const [target] = cluster.view.volumes.byNode("b");
  assert.ok(target);
  cluster.disks.stage("b.data", move.id);
  cluster.commit((tx) => activateCopy(tx, target, { services: ["db"], stagedId: move.id, now: tx.atMs }));
  cluster.settle(10_000);
  assert.deepEqual(
    [cluster.first("db").nodeId, cluster.view.volumeJobs.all().map((job) => job.peerNodeId)],
    ["b", ["b"]],
  );
  assert.deepEqual(healthOf(cluster), ["ok"]);
  assert.deepEqual(cluster.states("data"), ["a: replica", "b: active"]);
});

test("a refreshed replica causes no event", () => {
  const cluster = running();
  const counts: number[] = [];
  cluster.store.subscribe((commit) => counts.push(commitEvents({ ...commit, view: cluster.view }).length));
  cluster.settle(10_000);
  assert.deepEqual(counts, [0]);
});

test("the replica of a removed volume replaces a new one of that name only with --force and a warning", () => {
  const cluster = new EpochCluster();
  const home = cluster.start("db", [replicated("data")]).nodeId;
  cluster.scale("db", 0);
  cluster.settle(60_000);
  for (const id of ["a", "b", "c"]) if (id !== home) cluster.silent.add(id);
  cluster.disks.delete(`${home}.data`);
  const removal = { name: "data", removed: true, present: false, hasData: false, shared: false };
  cluster.commit((tx) => storeReports(tx, home, [removal]));
  cluster.scale("db", 1);
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, home);
  assert.throws(() => cluster.failover("data"), /add --force/);
  assert.match(cluster.failover("data", { dryRun: true }).warnings.join(), /may be of an earlier volume data/);
});
