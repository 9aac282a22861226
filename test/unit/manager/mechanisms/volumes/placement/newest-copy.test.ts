// After a restore of the cluster's state, or when a node joins again, the newest copy wins or the task waits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CATALOG } from "../../../../../../manager/features/catalog.ts";
import { dropVolumeWork } from "../../../../../../manager/features/state-backup/restore-volumes.ts";
import { statusOf } from "../../../../../../manager/lifecycle/volumes/status.ts";
import { copyOn } from "../../../../../../manager/mechanisms/volumes/copies.ts";
import { activateCopy } from "../../../../../../manager/mechanisms/volumes/epochs/activate.ts";
import { defined } from "../../../../../../proto/base/assert.ts";
import { because } from "../../../../../../proto/base/reason.ts";
import { RestoreHold } from "../../../../../../proto/gen/objects.ts";
import type { Mount } from "../../../../../../proto/gen/specs.ts";
import { LEFT_MESSAGE } from "../../../../../../proto/model/monitoring/conditions.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { fc } from "../../../../../support/fast-check.ts";
import { VolumeCluster, local } from "../../../../../support/clusters/volume-cluster.ts";

const NODES = ["a", "b", "c"];
const MOUNTS = { plain: local("data"), sized: replicated("data", { replicas: "1" }), replicated: replicated("data") };

function running(mount: Mount, constraints: readonly string[] = []): EpochCluster {
  const cluster = new EpochCluster();
  assert.equal(cluster.start("db", [mount], { constraints }).nodeId, "a");
  cluster.settle(60_000);
  return cluster;
}

function settle(cluster: EpochCluster): void {
  for (let round = 0; round < 3; round += 1) cluster.settle(20_000);
}

/** What a move, a failover and a volume restore all end with. */
function activate(cluster: EpochCluster, nodeId: string): void {
  cluster.disks.stage(`${nodeId}.data`, "staged");
  // A node would not replace a copy that is in use, or has data of its own.
  for (const task of cluster.disks.usersOf(nodeId, "data")) cluster.report(task, TaskState.FAILED);
  cluster.disks.delete(`${nodeId}.data`);
  cluster.commit((tx) => {
    const copy = copyOn(tx, defined(tx.nodes.get(nodeId), nodeId), "data");
    activateCopy(tx, copy, { services: ["db"], now: tx.atMs, stagedId: "staged" });
  });
  settle(cluster);
}

/** Applies the state of `backup` to the disks of `later`, after a power failure. No node has reported yet. */
async function restoreState({ backup, later }: Record<"backup" | "later", EpochCluster>): Promise<EpochCluster> {
  for (const [id, disk] of later.disks) backup.disks.set(id, disk);
  backup.nowMs = later.nowMs + 60_000;
  await dropVolumeWork(backup.store);
  backup.newLeader();
  backup.report(backup.first("db"), TaskState.FAILED);
  for (const id of NODES) backup.silent.add(id);
  return backup;
}

function restoredOnB(mount: Mount): EpochCluster {
  const later = running(mount);
  later.lose("a");
  activate(later, "b");
  return later;
}

function alertOf({ nowMs, view }: EpochCluster): string {
  const finding = CATALOG.alertChecks.find(({ event }) => event === "volume-conflict")?.find(view, "data", nowMs);
  return typeof finding === "object" ? finding.reason : "";
}

function status({ view }: EpochCluster, id: string): string {
  return statusOf(view, defined(view.volumes.get(id), id), new Set(["data"]));
}

/** The host joins with its disk as node "new". */
function joinAgain(cluster: EpochCluster, id: string, hostname = `host-${id}`): void {
  cluster.addNode("new");
  cluster.setBtrfs("new", true);
  cluster.changeNode("new", (node) => ({ ...node, description: { ...node.description, hostname } }));
  cluster.setDisk("new.data", defined(cluster.disks.get(`${id}.data`), id));
  cluster.disks.delete(`${id}.data`);
  settle(cluster);
}

for (const [kind, mount] of Object.entries(MOUNTS)) {
  test(`a newer ${kind} copy wins when its node returns, and the writes since the restore are reported`, async () => {
    const cluster = await restoreState({ backup: running(mount), later: restoredOnB(mount) });
    // The new replica on c would reveal that a is outdated.
    for (const id of ["b", "c"]) cluster.lose(id);
    cluster.silent.clear();
    settle(cluster);
    assert.equal(cluster.first("db").nodeId, "a");
    cluster.bringBack("b");
    settle(cluster);
    const { nodeId, volumes } = cluster.first("db");
    const conflict = "volume data on host-a may have changes that its home on host-b lacks";
    assert.deepEqual([nodeId, volumes?.warning], ["b", conflict]);
    if (kind !== "replicated") assert.equal(cluster.disks.get("a.data")?.diverged, true);
    assert.match(alertOf(cluster), new RegExp(`^${conflict}: .*"tsswarm volume use data host-b"`));
    cluster.use("data", "host-b");
    assert.equal(alertOf(cluster), "");
  });

  for (const entry of ["removed", "left", "down"])
    test(`a ${kind} home joins again while its old entry is ${entry}`, () => {
      const cluster = running(mount);
      cluster.lose("a");
      if (entry === "removed") cluster.removeNode("a");
      if (entry === "left")
        cluster.changeNode("a", (node) => ({
          ...node,
          status: { ...node.status, message: LEFT_MESSAGE, why: because("node-left") },
        }));
      settle(cluster);
      joinAgain(cluster, "a");
      if (kind !== "replicated" || entry === "down") {
        const advice = /^volume data is on host-a, which has joined again[^"]*"tsswarm volume use data (\S+)"/;
        assert.match(cluster.reasonOf("db"), advice);
        assert.equal(status(cluster, "new.data"), "local");
        cluster.use("data", advice.exec(cluster.reasonOf("db"))?.[1] ?? "");
        settle(cluster);
      }
      assert.ok(cluster.running("db").some(({ nodeId }) => nodeId === "new"));
      assert.deepEqual([cluster.jobs().includes("replicate b"), alertOf(cluster)], [kind === "replicated", ""]);
    });

  test(`a replaced ${kind} home does not win by joining again`, () => {
    const cluster = restoredOnB(mount);
    cluster.removeNode("a");
    cluster.lose("b");
    joinAgain(cluster, "a");
    assert.deepEqual(cluster.view.volumes.get("b.data")?.homeOf, ["db"]);
    assert.deepEqual(cluster.view.tasks.byNode("new"), []);
  });
}

test("a plain home that joins again is identified by its creation time, and continues its backup series", () => {
  for (const createdAtMs of [1, 2]) {
    const cluster = new VolumeCluster();
    cluster.addCopy("data", "a", { createdAtMs: 1, hostname: "host-new", origin: "first" });
    cluster.start("db", [MOUNTS.plain]);
    cluster.removeNode("a");
    cluster.nowMs += 1_000;
    cluster.addNode("new");
    cluster.addCopy("data", "new", { createdAtMs });
    cluster.settle();
    const found = [cluster.running("db")[0]?.nodeId, cluster.view.volumes.get("new.data")?.origin];
    assert.deepEqual(found, createdAtMs === 1 ? ["new", "first"] : [undefined, undefined]);
  }
});

test("a home without files is recognized when it joins again", () => {
  const cluster = new VolumeCluster();
  cluster.addCopy("data", "a", { createdAtMs: 1, hostname: "host-new" });
  cluster.start("db", [MOUNTS.plain]);
  cluster.removeNode("a");
  cluster.nowMs += 1_000;
  cluster.addNode("new");
  cluster.addCopy("data", "new", { createdAtMs: 1, hasData: false });
  cluster.settle();
  assert.equal(cluster.running("db")[0]?.nodeId, "new");
});

test("a clone of a removed home's disk on another host does not take over", () => {
  const cluster = running(MOUNTS.replicated);
  cluster.removeNode("a");
  joinAgain(cluster, "a", "clone");
  assert.deepEqual(cluster.view.tasks.byNode("new"), []);
});

test("the task waits for a choice if the new copy has no epoch, or the constraints exclude it", async () => {
  const chosen = running(MOUNTS.plain);
  chosen.setDisk("b.data", {});
  for (const pair of [
    { backup: running(MOUNTS.plain), later: chosen },
    { backup: running(MOUNTS.plain, ["node.id==a"]), later: restoredOnB(MOUNTS.plain) },
  ]) {
    const cluster = await restoreState(pair);
    settle(cluster);
    assert.match(cluster.reasonOf("db"), /^the restore is waiting for a volume report from host-a, host-b/);
    cluster.silent.clear();
    settle(cluster);
    assert.match(cluster.reasonOf("db"), /^volume data has data on host-a, host-b/);
    assert.equal(status(cluster, "b.data"), "diverged");
    cluster.use("data", "a");
    settle(cluster);
    assert.deepEqual([cluster.first("db").nodeId, status(cluster, "b.data")], ["a", "stale"]);
  }
});

for (const stale of [true, false])
  for (const isLate of [true, false])
    test(`a known plain copy is in conflict only if its node missed the hold (stale: ${stale}, missed: ${isLate})`, async () => {
      const backup = running(MOUNTS.plain);
      backup.addCopy("data", "b", { stale });
      backup.setDisk("b.data", {});
      const cluster = await restoreState({ backup, later: backup });
      cluster.lose("b");
      const restore = RestoreHold.create({ applying: true, unreportedNodeIds: isLate ? ["b"] : [] });
      cluster.commit((tx) => tx.clusters.update({ ...defined(tx.clusters.all()[0], "the cluster"), restore }));
      cluster.silent.clear();
      settle(cluster);
      assert.deepEqual([cluster.first("db").nodeId, alertOf(cluster)], ["a", ""]);
      cluster.bringBack("b");
      settle(cluster);
      assert.deepEqual([status(cluster, "b.data"), alertOf(cluster) !== ""], [isLate ? "diverged" : "stale", isLate]);
      if (!isLate) return;
      cluster.report(cluster.first("db"), TaskState.FAILED);
      settle(cluster);
      assert.match(cluster.reasonOf("db"), /^volume data has data on host-a, host-b/);
      cluster.use("data", "b");
      settle(cluster);
      assert.deepEqual([cluster.first("db").nodeId, alertOf(cluster)], ["b", ""]);
    });

for (const hasSurvived of [false, true])
  test(`a plain copy on a node that is down holds back only a task that had ended (survived: ${hasSurvived})`, async () => {
    const cluster = running(MOUNTS.plain);
    cluster.addCopy("data", "b", { stale: true });
    cluster.setDisk("b.data", {});
    cluster.lose("b");
    await dropVolumeWork(cluster.store);
    cluster.newLeader();
    if (!hasSurvived) cluster.report(cluster.first("db"), TaskState.ORPHANED);
    cluster.nowMs += 60_000;
    const restore = RestoreHold.create({ applying: true, unreportedNodeIds: ["b"], restoredAtMs: cluster.nowMs });
    cluster.commit((tx) => tx.clusters.update({ ...defined(tx.clusters.all()[0], "the cluster"), restore }));
    settle(cluster);
    if (!hasSurvived) {
      assert.match(cluster.reasonOf("db"), /^volume data has data on host-a, host-b.*"tsswarm volume use data host-a"/);
      cluster.use("data", "host-a");
      cluster.bringBack("b");
      settle(cluster);
    }
    cluster.report(cluster.first("db"), TaskState.FAILED);
    settle(cluster);
    assert.deepEqual([cluster.first("db").nodeId, alertOf(cluster)], ["a", ""]);
  });

test("a newer copy on a node that the restored state lacks raises an alert when the node joins", async () => {
  const cluster = await restoreState({ backup: running(MOUNTS.plain), later: restoredOnB(MOUNTS.plain) });
  cluster.removeNode("b");
  cluster.silent.clear();
  joinAgain(cluster, "b");
  assert.match(alertOf(cluster), /^volume data on host-b may have changes that its home on host-a lacks/);
});

const history = fc.record({
  mount: fc.constantFrom(...Object.values(MOUNTS)),
  changes: fc.array(fc.record({ to: fc.constantFrom(...NODES), down: fc.subarray(NODES) }), { maxLength: 4 }),
  order: fc.shuffledSubarray(NODES, { minLength: NODES.length }),
  late: fc.subarray(NODES),
});

test("in random histories, the newest copy wins after a state restore, and no write elsewhere goes unreported", async () => {
  const property = fc.property(history, async ({ changes, late, mount, order }) => {
    const later = running(mount);
    for (const { down, to } of changes) {
      for (const id of NODES) later.bringBack(id);
      for (const id of down) if (id !== to) later.lose(id);
      activate(later, to);
    }
    const newest = changes.at(-1)?.to ?? "a";
    const cluster = await restoreState({ backup: running(mount), later });
    const written = new Set<string>();
    cluster.fate = ({ nodeId, status: { state } }) => {
      if (state === TaskState.STARTING) written.add(nodeId);
      return undefined;
    };
    for (const id of late) cluster.lose(id);
    for (const id of order) {
      cluster.bringBack(id);
      cluster.silent.delete(id);
      settle(cluster);
    }
    assert.equal(cluster.first("db").nodeId, newest);
    written.delete(newest);
    if (!late.includes(newest)) assert.deepEqual([...written], []);
    for (const id of written) assert.match(alertOf(cluster), new RegExp(`host-${id}.* may have changes`));
  });
  await fc.assert(property, { numRuns: 60 });
});
