// A protected volume stays protected through a move, whichever node is lost and whenever that happens.

import assert from "node:assert/strict";
import { test } from "node:test";
import { cancelVolumeMove, startMove } from "../../../../../../manager/lifecycle/volumes/move.ts";
import { isLease } from "../../../../../../manager/mechanisms/volumes/failover/leases.ts";
import { NodeStatus_State } from "../../../../../../proto/gen/objects.ts";
import { VolumeMove_Phase } from "../../../../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../../../../proto/gen/volumes.ts";
import type { EpochCluster } from "../../../../../support/clusters/epoch-cluster.ts";
import { arm, protectedCluster, upgradedCluster } from "./cluster.ts";

const { COPYING, FINISHING, PREPARING, STARTING, STOPPING } = VolumeMove_Phase;

/** Moves the volume from a, and stops in the phase. In the final copy, the source has reported its seal. */
function movingTo(nodeRef: string, phase: VolumeMove_Phase, cluster = protectedCluster()): EpochCluster {
  cluster.commit((tx) => startMove(tx, { name: "data", nodeRef, fromRef: "" }, "move"));
  for (let round = 0; cluster.run(), cluster.view.volumeMoves.get("move")?.phase !== phase; round += 1) {
    assert.ok(round < 50, `the move reaches phase ${phase}`);
    cluster.step();
  }
  if (phase === FINISHING) {
    cluster.setDisk("a.data", { state: VolumeDisk_State.SEALED });
    cluster.reportVolumes("a");
    cluster.run();
  }
  return cluster;
}

/** Returns the node on which the service runs afterwards. */
function lose(cluster: EpochCluster, id: string): string | undefined {
  cluster.lose(id);
  cluster.settle();
  cluster.settle(30_000);
  return cluster.running("db").findLast(({ nodeId }) => nodeId !== id)?.nodeId;
}

test("the loss of the source before the commit is a failover, and afterwards the move completes", () => {
  for (const target of ["b", "c"])
    for (const phase of [PREPARING, COPYING, STOPPING, FINISHING, STARTING]) {
      const cluster = movingTo(target, phase);
      if (phase !== STARTING) assert.equal(cluster.view.volumes.get("a.data")?.protection?.problem, "");
      assert.equal(lose(cluster, "a"), phase === STARTING ? target : "b", `to ${target} in phase ${phase}`);
    }
});

test("a sealed source that a failover has replaced becomes a replica when it returns", () => {
  const cluster = movingTo("b", FINISHING);
  assert.equal(cluster.view.volumes.get("a.data")?.disk?.state, VolumeDisk_State.SEALED);
  cluster.setBtrfs("c", false);
  assert.equal(lose(cluster, "a"), "b");
  cluster.bringBack("a");
  cluster.settle();
  assert.deepEqual(cluster.states("data"), ["a: replica", "b: active"]);
});

test("the service returns to the source if the target is lost before it has activated the volume", () => {
  for (const target of ["b", "c"])
    for (const phase of [FINISHING, STARTING]) assert.equal(lose(movingTo(target, phase), target), "a");
});

test("a source that is lost before a failed move has unsealed it fails over", () => {
  for (const target of ["b", "c"])
    for (const phase of [FINISHING, STARTING]) {
      const cluster = movingTo(target, phase);
      cluster.commit((tx) => cancelVolumeMove(tx, { name: "data", fromRef: "" }));
      cluster.run();
      assert.equal(lose(cluster, "a"), "b", `to ${target} in phase ${phase}`);
    }
});

test("an old replica on the target does not displace the standby", () => {
  const cluster = protectedCluster();
  cluster.setDisk("c.data", { ...cluster.disks.get("b.data") });
  cluster.settle();
  assert.equal(lose(movingTo("c", STOPPING, cluster), "a"), "b");
});

test("a short lease outlasts the new epoch of a failed move", () => {
  const cluster = upgradedCluster();
  const lease = cluster.view.volumeJobs.all().find(isLease);
  assert.partialDeepStrictEqual(lease, { armed: true, work: { value: { isShort: true } } });
  const epoch = cluster.disks.get("a.data")?.epoch ?? assert.fail();
  movingTo("c", FINISHING, cluster).commit((tx) => cancelVolumeMove(tx, { name: "data", fromRef: "" }));
  cluster.settle();
  assert.ok((cluster.disks.get("b.data")?.epoch ?? 0) > epoch);
  assert.deepEqual(
    [cluster.view.volumeJobs.all().find(isLease), cluster.view.volumes.get("a.data")?.protection?.problem],
    [lease, ""],
  );
});

/** The target has activated the volume, and has not armed its lease. */
function activatedOn(target: string, cluster = upgradedCluster()): EpochCluster {
  movingTo(target, STARTING, cluster).settle();
  assert.ok(cluster.states("data").includes(`${target}: active`));
  return cluster;
}

const nodesOfTasks = (cluster: EpochCluster): readonly string[] => cluster.running("db").map(({ nodeId }) => nodeId);

test("no task starts on the target before its lease is armed, and its loss until then undoes the move", () => {
  for (const target of ["b", "c"]) {
    const cluster = activatedOn(target);
    assert.deepEqual(nodesOfTasks(cluster), []);
    assert.equal(lose(cluster, target), "a");
    assert.equal(cluster.view.volumeMoves.get("move")?.committed, false);
    cluster.bringBack(target);
    cluster.settle();
    assert.deepEqual(
      cluster.states("data").filter((state) => state.endsWith("active")),
      ["a: active"],
    );
  }
});

test("the move is also undone if the target was the leader, however long its successor takes to mark it down", () => {
  const cluster = activatedOn("b");
  cluster.changeNode("b", (node) => ({ ...node, status: { ...node.status, state: NodeStatus_State.UNKNOWN } }));
  cluster.settle(60_000);
  assert.equal(lose(cluster, "b"), "a");
});

test("the tasks start when the lease is armed, after 15 s, or at once if no standby is in sight", () => {
  const ends: readonly ((cluster: EpochCluster) => unknown)[] = [
    arm,
    (cluster) => cluster.settle(15_000),
    (cluster) => cluster.lose("a"),
  ];
  for (const end of ends) {
    const cluster = activatedOn("b");
    end(cluster);
    cluster.settle();
    assert.deepEqual(nodesOfTasks(cluster), ["b"]);
  }
  const cluster = upgradedCluster();
  cluster.lose("c");
  cluster.changeNode("a", (node) => ({ ...node, description: { ...node.description, shuttingDown: true } }));
  cluster.settle();
  assert.deepEqual(nodesOfTasks(cluster), ["b"]);
});

test("a move that has started a task on its target is never undone", () => {
  const cluster = activatedOn("b");
  cluster.nowMs += 15_000;
  while (cluster.view.tasks.byNode("b").length === 0) assert.ok(cluster.run());
  assert.equal(lose(cluster, "b"), undefined);
  assert.equal(cluster.view.volumeMoves.get("move")?.committed, true);
});
