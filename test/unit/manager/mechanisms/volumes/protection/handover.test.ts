// A protected volume stays protected through a move, whichever node is lost and whenever that happens.

import assert from "node:assert/strict";
import { test } from "node:test";
import { cancelVolumeMove, startMove } from "../../../../../../manager/lifecycle/volumes/move.ts";
import { isLease } from "../../../../../../manager/mechanisms/volumes/failover/leases.ts";
import { VolumeMove_Phase } from "../../../../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../../../../proto/gen/volumes.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import type { EpochCluster } from "../../../../../support/clusters/epoch-cluster.ts";
import { arm, protectedCluster } from "./cluster.ts";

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
  const cluster = protectedCluster();
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.settle();
  const lease = arm(cluster).view.volumeJobs.all().find(isLease);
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
