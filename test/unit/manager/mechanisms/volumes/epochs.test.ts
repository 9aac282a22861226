// Activation and retirement of copies, and which copy wins when the stored state is older than the nodes' disks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { dropVolumeWork } from "../../../../../manager/features/state-backup/restore-volumes.ts";
import { forgetVolume } from "../../../../../manager/lifecycle/volumes/forget.ts";
import { startMove } from "../../../../../manager/lifecycle/volumes/move.ts";
import { copyOn } from "../../../../../manager/mechanisms/volumes/copies.ts";
import { type ActivateOptions, activateCopy } from "../../../../../manager/mechanisms/volumes/epochs/activate.ts";
import { createJob } from "../../../../../manager/mechanisms/volumes/jobs.ts";
import { RestoreHold, VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { RestoreWork } from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeMove, VolumeMove_Phase } from "../../../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../../../proto/gen/volumes.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { EpochCluster } from "../../../../support/clusters/epoch-cluster.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { copyChangeOf } from "../../../../../manager/mechanisms/volumes/operations/sources.ts";
import { VolumeRestore } from "../../../../../proto/gen/backups.ts";

const { ACTIVE, RETIRED, SEALED } = VolumeDisk_State;
const POLICIES = [VolumePolicy.WAIT, VolumePolicy.EMPTY];

/** The service db has its home on node a, and is scaled to 0. */
function stopped(policy?: VolumePolicy): EpochCluster {
  const cluster = new EpochCluster(policy);
  cluster.setDisk("a.data", {});
  cluster.settle();
  assert.equal(cluster.start("db", [local("data")]).nodeId, "a");
  cluster.scale("db", 0);
  cluster.settle(60_000);
  return cluster;
}

function restoreOn(cluster: EpochCluster, nodeId: string, options: Partial<ActivateOptions> = {}): void {
  cluster.disks.stage(`${nodeId}.data`, "staged");
  cluster.commit((tx) => {
    const node = tx.nodes.get(nodeId);
    assert.ok(node);
    activateCopy(tx, copyOn(tx, node, "data"), { services: ["db"], now: tx.atMs, stagedId: "staged", ...options });
  });
}

function startAgain(cluster: EpochCluster): void {
  cluster.scale("db", 1);
  cluster.settle();
}

test("a task waits for the activation under both policies, and the old home is retired only afterwards", () => {
  for (const policy of POLICIES) {
    const cluster = stopped(policy);
    cluster.silent.add("b");
    restoreOn(cluster, "b");
    cluster.reportVolumes("b");
    startAgain(cluster);
    assert.equal(cluster.reasonOf("db"), "it is waiting for host-b to activate volume data");
    assert.deepEqual(cluster.jobs(), ["activate b"]);
    assert.equal(copyChangeOf(cluster.view, "data")?.kind, "activation");
    cluster.silent.clear();
    cluster.settle();
    assert.equal(cluster.first("db").nodeId, "b");
    assert.deepEqual(cluster.states("data"), ["a: retired", "b: active"]);
    assert.deepEqual([cluster.jobs(), copyChangeOf(cluster.view, "data")], [[], undefined]);
  }
});

test("a failed activation shows its error, and some job always names the staged copy", () => {
  const cluster = stopped();
  cluster.broken.set("b", "the disk is full");
  restoreOn(cluster, "b");
  startAgain(cluster);
  assert.match(
    cluster.reasonOf("db"),
    /^volume data cannot be activated on host-b: the disk is full: fix .*use data host-a"/,
  );
  const [first] = cluster.view.volumeJobs.all();
  cluster.silent.add("b");
  cluster.newLeader();
  cluster.settle(60_000);
  const [second] = cluster.view.volumeJobs.all();
  assert.notEqual(second?.id, first?.id);
  assert.deepEqual(second?.work, first?.work);
  assert.match(cluster.reasonOf("db"), /the disk is full/);
  cluster.silent.clear();
  cluster.broken.clear();
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
});

test("a previous home without a lineage is retired after weeks, even if its disk returns late", () => {
  const cluster = stopped();
  const disk = cluster.disks.get("a.data");
  assert.ok(disk);
  cluster.lose("a");
  restoreOn(cluster, "b");
  cluster.settle();
  cluster.newLeader();
  cluster.disks.delete("a.data");
  cluster.settle(30 * 86_400_000);
  cluster.bringBack("a");
  cluster.settle();
  assert.deepEqual(cluster.jobs(), []);
  cluster.disks.set("a.data", disk);
  cluster.settle();
  assert.deepEqual(cluster.states("data"), ["a: retired", "b: active"]);
});

test("a task that returns on a retired copy is stopped, even if its successor has to wait", () => {
  for (const availability of [NodeSpec_Availability.ACTIVE, NodeSpec_Availability.DRAIN]) {
    const cluster = new EpochCluster();
    cluster.start("db", [local("data"), local("logs")]);
    cluster.lose("a");
    cluster.changeNode("a", (node) => ({ ...node, spec: { ...node.spec, availability } }));
    restoreOn(cluster, "b");
    cluster.settle();
    cluster.bringBack("a");
    cluster.settle();
    assert.deepEqual([cluster.states("data"), cluster.running("db")], [["a: retired", "b: active"], []]);
    assert.match(cluster.reasonOf("db"), /volume logs is on host-a/);
  }
});

test("a task's other volume can follow a new home while the task still runs on the stale copy", () => {
  const cluster = new EpochCluster();
  const { id } = cluster.start("db", [local("data"), local("logs")]);
  cluster.setDisk("b.data", {});
  cluster.settle();
  cluster.use("data", "b");
  cluster.settle();
  assert.equal(cluster.first("db").id, id);
  for (const node of ["a", "b"])
    cluster.changeNode(node, (each) => ({
      ...each,
      description: { ...each.description, volumeSupport: VolumeSupport.create({ rsync: true }) },
    }));
  cluster.commit((tx) => startMove(tx, { name: "logs", nodeRef: "b", fromRef: "" }, "move"));
  cluster.settle();
  assert.deepEqual([cluster.view.volumeMoves.get("move")?.error, cluster.first("db").nodeId], ["", "b"]);
});

test("volumes that only share the name are not retired, and get no lineage in common", () => {
  const cluster = new EpochCluster();
  cluster.createService("logs", specOf("logs", [local("data")], { mode: { $case: "global", value: {} } }));
  cluster.exempt.add("logs");
  cluster.settle();
  for (const node of ["a", "b"]) {
    restoreOn(cluster, node, { services: [], overwrite: true });
    cluster.settle(1_000);
  }
  assert.deepEqual(cluster.states("data"), ["a: active", "b: active", "c: active"]);
  assert.equal(cluster.running("logs").length, 3);
});

test("tasks without a home avoid a node whose copy is retired", () => {
  const cluster = new EpochCluster();
  cluster.exempt.add("web");
  cluster.setDisk("a.data", { state: RETIRED, lineage: "x", epoch: 1 });
  cluster.settle();
  cluster.start("web", [local("data")], { replicas: 4 });
  assert.deepEqual(
    cluster
      .running("web")
      .map(({ nodeId }) => nodeId)
      .sort(),
    ["b", "b", "c", "c"],
  );
});

test("volume use goes back to a retired copy with a warning, and uses no epochs on plain volumes", () => {
  const cluster = stopped();
  cluster.setDisk("c.data", {});
  cluster.settle();
  assert.deepEqual([cluster.use("data", "c").warnings, cluster.jobs()], [[], []]);
  restoreOn(cluster, "b");
  startAgain(cluster);
  assert.match(cluster.use("data", "c").warnings.join(), /lacks any changes/);
  cluster.settle(10_000);
  assert.equal(cluster.first("db").nodeId, "c");
  assert.deepEqual(cluster.states("data"), ["a: active", "b: retired", "c: active"]);
});

test("forgetting a home cancels its activation", () => {
  const cluster = stopped();
  cluster.broken.set("b", "the disk is full");
  restoreOn(cluster, "b");
  startAgain(cluster);
  cluster.commit((tx) => forgetVolume(tx, { name: "data", nodeRef: "", dryRun: false }));
  cluster.broken.clear();
  cluster.settle();
  assert.notEqual(cluster.first("db").nodeId, "a");
  assert.deepEqual(cluster.jobs(), []);
});

/** The disks of a and b after a move that the stored state knows nothing about. */
function movedUnknown(cluster: EpochCluster, state: VolumeDisk_State): void {
  cluster.setDisk("a.data", { state, lineage: state === RETIRED ? "x" : "" });
  cluster.setDisk("b.data", { state: ACTIVE, lineage: "x", epoch: cluster.nowMs / 1_000 });
}

test("the home follows an epoch that the state does not know, whichever node reports first", () => {
  for (const state of [SEALED, RETIRED])
    for (const order of ["ab", "ba"]) {
      const cluster = stopped();
      movedUnknown(cluster, state);
      for (const node of order) {
        cluster.reportVolumes(node);
        cluster.run();
      }
      startAgain(cluster);
      assert.equal(cluster.first("db").nodeId, "b");
      assert.deepEqual(cluster.copies("data"), ["a: stale", "b: db"]);
      assert.deepEqual(cluster.states("data"), ["a: retired", "b: active"]);
    }
});

test("the sealed source of a move that the state does not know is retired, also if it reports late", () => {
  const cluster = stopped();
  movedUnknown(cluster, SEALED);
  cluster.lose("a");
  cluster.settle();
  cluster.bringBack("a");
  cluster.settle();
  assert.deepEqual(cluster.states("data"), ["a: retired", "b: active"]);
  assert.equal(cluster.view.volumes.get("a.data")?.disk?.diverged, true);
});

test("the home follows it if the old node is lost, or during a held restore", () => {
  const hold = (cluster: EpochCluster): void =>
    cluster.commit((tx) => {
      const restore = { ...RestoreHold.create(), unreportedNodeIds: ["c"] };
      for (const each of tx.clusters.all()) tx.clusters.update({ ...each, restore });
    });
  for (const cause of [hold, (cluster: EpochCluster) => cluster.lose("a"), undefined]) {
    const cluster = stopped();
    movedUnknown(cluster, ACTIVE);
    cause?.(cluster);
    cluster.settle();
    assert.deepEqual(cluster.copies("data"), cause === undefined ? ["a: db", "b: "] : ["a: stale", "b: db"]);
    assert.deepEqual(cluster.states("data"), ["a: active", "b: active"]);
  }
});

test("without the newer copy, the task waits for the operator under both policies", () => {
  for (const policy of POLICIES)
    for (const state of [SEALED, RETIRED]) {
      const cluster = stopped(policy);
      cluster.lose("b");
      movedUnknown(cluster, state);
      cluster.settle();
      startAgain(cluster);
      assert.match(
        cluster.reasonOf("db"),
        /^volume data on host-a was (locked|replaced) .*volume use data host-a", or start/,
      );
      cluster.use("data", "a");
      cluster.settle(10_000);
      assert.equal(cluster.first("db").nodeId, "a");
      cluster.bringBack("b");
      cluster.settle(10_000);
      assert.equal(cluster.first("db").nodeId, "a");
    }
});

test("copies with the same epoch wait for the operator", () => {
  const cluster = stopped();
  for (const id of ["a.data", "b.data"]) cluster.setDisk(id, { lineage: "x", epoch: 5 });
  cluster.settle();
  startAgain(cluster);
  assert.match(cluster.reasonOf("db"), /^volume data has the same epoch on host-a and host-b/);
  cluster.use("data", "b");
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
  assert.deepEqual(cluster.states("data"), ["a: retired", "b: active"]);
});

test("moves and restores exclude volume use, and a restored state drops them but not an activation", async () => {
  const cluster = stopped();
  restoreOn(cluster, "b");
  const work = { $case: "restore", value: RestoreWork.create({ overwrite: true }) } as const;
  cluster.commit((tx) => tx.volumeRestores.create(withMeta(VolumeRestore.create({ id: "x", volume: "data" }))));
  cluster.commit((tx) => createJob(tx, { id: "job", nodeId: "a", ownerId: "x", volume: "data", work }));
  assert.throws(() => cluster.use("data", "a"), /is being restored/);
  const move = { ...VolumeMove.create(), id: "move", volumes: ["data"], phase: VolumeMove_Phase.FINISHING };
  cluster.commit((tx) => tx.volumeMoves.create(withMeta(move)));
  assert.throws(() => cluster.use("data", "a"), /is being moved/);
  await dropVolumeWork(cluster.store);
  assert.deepEqual([cluster.jobs(), cluster.view.volumeMoves.all()], [["activate b"], []]);
});

test("a restore does not return to a copy that was given up before the backup", async () => {
  const cluster = stopped();
  cluster.setDisk("b.data", { state: ACTIVE, lineage: "x", epoch: cluster.nowMs / 1_000 - 86_400 });
  cluster.settle();
  await dropVolumeWork(cluster.store);
  const restore = { ...RestoreHold.create(), unreportedNodeIds: ["c"] };
  cluster.commit((tx) => tx.clusters.all().forEach((each) => tx.clusters.update({ ...each, restore })));
  cluster.newLeader();
  cluster.settle();
  assert.deepEqual(cluster.copies("data"), ["a: db", "b: "]);
});

test("a leader whose clock is behind retries a failed activation, and assigns higher epochs", () => {
  const cluster = stopped();
  cluster.broken.set("b", "busy");
  restoreOn(cluster, "b");
  cluster.settle();
  cluster.broken.clear();
  cluster.newLeader();
  cluster.settle(-86_400_000);
  assert.deepEqual(cluster.states("data"), ["a: retired", "b: active"]);
  cluster.use("data", "a");
  cluster.settle();
  assert.deepEqual(cluster.states("data"), ["a: active", "b: retired"]);
});
