// `volume restore`: which backup and node it chooses, what it refuses, and that a failure changes nothing.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { endBackupWork } from "../../../../../../manager/features/state-backup/restore.ts";
import { NodeStatus_State, RestoreHold } from "../../../../../../proto/gen/objects.ts";
import type { RestoreWork } from "../../../../../../proto/gen/volume-jobs.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

/** Service db runs on node a with volume data, which has one backup. */
async function backedUp(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  assert.equal(cluster.start("db", [local("data")]).nodeId, "a");
  await cluster.ok("backup data");
  return cluster;
}

async function stopDb(cluster: BackupCluster): Promise<void> {
  cluster.scale("db", 0);
  await cluster.pass();
}

function restoreWork(cluster: BackupCluster): RestoreWork {
  const work = cluster.view.volumeJobs.all()[0]?.work;
  return work?.$case === "restore" ? work.value : assert.fail("there is no restore job");
}

test("a volume with data is replaced only with --overwrite, and never under a task", async (t) => {
  const cluster = await backedUp(t);
  for (const flags of ["", " --overwrite", " --overwrite --node b"])
    await cluster.fails(
      `restore data${flags}`,
      /task db\.1 uses volume data: .* "tsswarm volume restore data --backup 00000001 (--node b )?--overwrite --stop"/,
    );
  await stopDb(cluster);
  for (const flags of ["", " --node b"])
    await cluster.fails(`restore data${flags}`, /has data on host-a: add --overwrite/);
  assert.match(await cluster.ok("restore data --overwrite"), /Restored volume data on host-a\. It is the home of db\./);
  assert.deepEqual(cluster.jobs(), []);
  await cluster.ok("restore data --overwrite --node b");
  assert.deepEqual(cluster.copies("data"), ["a: stale", "b: db"]);
});

test("--as restores beside a running service, but not over another volume", async (t) => {
  const cluster = await backedUp(t);
  const { id } = cluster.first("db");
  await cluster.ok("restore data --as old");
  assert.deepEqual(cluster.states("old"), ["b: active"]);
  assert.equal(cluster.first("db").id, id);
  await cluster.fails("restore data --as old", /volume old has data on host-b/);
  assert.equal(cluster.start("reader", [local("old")]).nodeId, "b");
});

test("data that a service has yet to use is not passed over without --overwrite", async (t) => {
  const cluster = await backedUp(t);
  cluster.setDisk("a.seed", {});
  cluster.createService("app", specOf("app", [local("seed")], { replicas: 0 }));
  await cluster.pass();
  await cluster.fails("restore data --as seed --node b", /volume seed has data on host-a: add --overwrite/);
  cluster.lose("a");
  await cluster.fails("restore data --as seed", /volume seed is on host-a, which is down/);
  await cluster.ok("restore data --as seed --overwrite");
});

test("a home that is down needs a decision, and a removed one does not", async (t) => {
  const cluster = await backedUp(t);
  cluster.lose("a");
  await cluster.fails("restore data", /which is down .* "tsswarm node rm host-a" if it is lost, or add --overwrite/);
  cluster.removeNode("a");
  cluster.setRestic("b", false);
  await cluster.ok("restore data");
  assert.equal(cluster.first("db").nodeId, "c");
});

test("with --overwrite, a home that was down returns with a retired copy", async (t) => {
  const cluster = await backedUp(t);
  cluster.lose("a");
  await cluster.ok("restore data --overwrite");
  assert.equal(cluster.first("db").nodeId, "b");
  cluster.bringBack("a");
  await cluster.pass();
  assert.deepEqual(cluster.states("data"), ["a: retired", "b: active"]);
});

test("a home that has yet to report to a new leader is not treated as lost", async (t) => {
  const cluster = await backedUp(t);
  cluster.setState("a", NodeStatus_State.UNKNOWN);
  await cluster.fails("restore data --overwrite", /node host-a is not ready: wait for it/);
  await cluster.fails("restore data --overwrite --node b", /task db\.1 uses volume data/);
});

test("a missing directory is restored in place", async (t) => {
  const cluster = await backedUp(t);
  await stopDb(cluster);
  cluster.disks.clear();
  await cluster.pass();
  cluster.scale("db", 1);
  await cluster.ok("restore data");
  assert.equal(cluster.first("db").nodeId, "a");
});

test("tasks, backups and other restores wait for a restore, which a new leader commits", async (t) => {
  const cluster = await backedUp(t);
  await stopDb(cluster);
  cluster.silent.add("a");
  await cluster.ok("restore data --overwrite -d");
  cluster.scale("db", 1);
  await cluster.ok("backup data -d");
  assert.equal(cluster.reasonOf("db"), "it is waiting for the restore of volume data on host-a");
  assert.deepEqual(cluster.jobs().toSorted(), ["reserve a", "restore a"]);
  await cluster.fails("restore data --overwrite", /is being restored/);
  cluster.newLeader();
  cluster.silent.clear();
  await cluster.pass();
  assert.equal(cluster.first("db").nodeId, "a");
  assert.notEqual(cluster.disks.get("a.data")?.epoch, 0);
  assert.equal(cluster.backups.length, 2);
});

test("a failed or cancelled restore changes nothing, and releases the tasks", async (t) => {
  const cluster = await backedUp(t);
  await stopDb(cluster);
  const before = cluster.view.volumes.all();
  cluster.broken.set("b", "the disk is full");
  await cluster.fails("restore data --overwrite --node b", /failed: on node host-b: the disk is full/);
  cluster.silent.add("c");
  await cluster.ok("restore data --overwrite --node c -d");
  cluster.scale("db", 1);
  await cluster.ok("restore data --cancel");
  assert.deepEqual([cluster.view.volumes.all(), cluster.jobs()], [before, []]);
  assert.equal(cluster.first("db").nodeId, "a");
  await cluster.pass(3_600_000);
  assert.equal(cluster.view.volumeRestores.count(), 0);
});

test("restoring the cluster's state ends the volume restores in it", async (t) => {
  const cluster = await backedUp(t);
  await stopDb(cluster);
  cluster.silent.add("a");
  await cluster.ok("restore data --overwrite -d");
  await endBackupWork(cluster.store);
  cluster.silent.clear();
  await cluster.pass();
  assert.deepEqual([cluster.jobs(), cluster.disks.get("a.data")?.epoch], [[], 0]);
});

test("a restore is not committed over data that appeared meanwhile", async (t) => {
  const cluster = await backedUp(t);
  await stopDb(cluster);
  cluster.disks.clear();
  await cluster.pass();
  cluster.silent.add("b");
  await cluster.ok("restore data --node b -d");
  cluster.setDisk("a.data", {});
  await cluster.pass();
  cluster.silent.clear();
  await cluster.pass();
  assert.match(cluster.view.volumeRestores.all()[0]?.error ?? "", /has data on host-a/);
  assert.deepEqual(cluster.copies("data"), ["a: db"]);
});

test("in a rebuilt cluster, a task's volumes are restored together where it can run", async (t) => {
  const cluster = await BackupCluster.open(t);
  const constraints = ["node.hostname!=host-b"];
  cluster.start("db", [local("data{{.Task.Slot}}"), local("wal{{.Task.Slot}}")], { constraints });
  for (const volume of ["data1", "wal1"]) await cluster.ok(`backup ${volume}`);
  cluster.addNode("d");
  cluster.changeNode("d", (node) => ({ ...node, description: { ...node.description, engineVersion: "0.3.0" } }));
  const restore = RestoreHold.create({ restoredAtMs: cluster.nowMs, nodeId: "b", unreportedNodeIds: ["a"] });
  cluster.commit((tx) => tx.clusters.all().map((each) => tx.clusters.update({ ...each, restore })));
  cluster.removeNode("a");
  for (const volume of ["data1", "wal1"]) assert.match(await cluster.ok(`restore ${volume}`), /on host-c\./);
  assert.equal(cluster.first("db").nodeId, "c");
});

test("the newest backup with files is the default, and the mount's size is passed on", async (t) => {
  const cluster = await BackupCluster.open(t);
  await cluster.fails("restore data", /volume data has no backups/);
  const ids = [{}, {}, { entries: 0 }, { entries: 0 }].map((more) => cluster.addBackup({ volume: "data", ...more }));
  cluster.createService("db", specOf("db", [local("data", { volumeOptions: { size: "1G" } })], { replicas: 0 }));
  for (const id of ["a", "b", "c"]) cluster.silent.add(id);
  const { err } = await cluster.cli("restore data -d");
  assert.match(err, /of an empty volume and were skipped/);
  assert.deepEqual([restoreWork(cluster).snapshotId, restoreWork(cluster).options], [ids[1], { size: "1G" }]);
  await cluster.ok("restore data --cancel");
  await cluster.fails("restore data --backup 0000000", /is ambiguous/);
  await cluster.fails("restore data --backup 9", /has no backup 9/);
  await cluster.ok("restore data --backup 00000003 -d");
  assert.equal(restoreWork(cluster).snapshotId, ids[2]);
});

test("a rebuilt cluster does not choose between its earlier backups and another cluster's", async (t) => {
  const cluster = await BackupCluster.open(t);
  const clusterId = cluster.view.clusters.all()[0]?.id ?? "";
  const own = cluster.addBackup({ volume: "data", series: "earlier", clusterId });
  cluster.addBackup({ volume: "data", series: "other", clusterId: "another" });
  for (const id of ["a", "b", "c"]) cluster.silent.add(id);
  await cluster.fails("restore data -d", /several series.* 00000002 .* 00000001 /);
  await cluster.ok("restore data -d --backup 00000001");
  assert.equal(restoreWork(cluster).snapshotId, own);
});
