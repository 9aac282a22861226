// What the leader does when the home of a protected volume shuts down, and how long it holds the host.

import assert from "node:assert/strict";
import { test } from "node:test";
import { awaitsHandover } from "../../../../../../manager/mechanisms/volumes/failover/shutdown.ts";
import { ManagerStatus } from "../../../../../../proto/gen/objects.ts";
import { VolumeMove_Phase } from "../../../../../../proto/gen/volume-moves.ts";
import type { EpochCluster } from "../../../../../support/clusters/epoch-cluster.ts";
import { RebootCluster } from "../../../../../support/clusters/reboot-cluster.ts";
import { arm, protectedCluster, unarmedCluster, upgradedCluster } from "./cluster.ts";

const { FINISHING, STARTING, STOPPING } = VolumeMove_Phase;
const isHeld = ({ view }: EpochCluster, id: string) => awaitsHandover(view, view.nodes.get(id) ?? assert.fail(id));
const nodeOfTask = (cluster: EpochCluster) => cluster.running("db").at(-1)?.nodeId;

function shutDown(cluster: EpochCluster, ...ids: string[]): void {
  for (const id of ids)
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, shuttingDown: true } }));
}

function reach(cluster: EpochCluster, phase: VolumeMove_Phase): void {
  for (let round = 0; cluster.run(), cluster.view.volumeMoves.all()[0]?.phase !== phase; round += 1) {
    assert.ok(round < 50 && isHeld(cluster, "a"), `the host is held until phase ${phase}`);
    cluster.step();
  }
}

test("the host is held until the target has activated the volume", () => {
  const cluster = protectedCluster();
  shutDown(cluster, "a");
  reach(cluster, STARTING);
  assert.ok(isHeld(cluster, "a"));
  cluster.settle();
  assert.deepEqual([isHeld(cluster, "a"), nodeOfTask(cluster)], [false, "b"]);
});

test("after an upgrade, it is held until the target is protected, and hands over again if that is lost", () => {
  for (const isLost of [false, true]) {
    const cluster = upgradedCluster();
    shutDown(cluster, "a");
    cluster.settle();
    assert.deepEqual([isHeld(cluster, "a"), nodeOfTask(cluster)], [true, undefined]);
    if (isLost) cluster.lose("b");
    else arm(cluster);
    cluster.settle();
    assert.deepEqual([isHeld(cluster, "a"), nodeOfTask(cluster)], [false, isLost ? "c" : "b"]);
  }
});

test("if the standby is lost before or during the handover, the volume moves to another node", () => {
  for (const phase of [undefined, STOPPING, FINISHING, STARTING]) {
    const cluster = protectedCluster();
    shutDown(cluster, "a");
    if (phase !== undefined) reach(cluster, phase);
    cluster.lose("b");
    cluster.run();
    assert.ok(isHeld(cluster, "a"), `in phase ${phase}`);
    cluster.settle();
    assert.deepEqual([isHeld(cluster, "a"), nodeOfTask(cluster)], [false, "c"], `in phase ${phase}`);
  }
});

test("if no move is possible, the standby takes over when the host is gone", () => {
  const cluster = protectedCluster();
  cluster.updateService("db", (spec) => ({ ...spec, minAvailable: 1 }));
  cluster.settle();
  shutDown(arm(cluster), "a");
  cluster.settle();
  assert.deepEqual([cluster.view.volumeMoves.count(), isHeld(cluster, "a")], [0, false]);
  cluster.lose("a");
  cluster.settle();
  cluster.settle(30_000);
  assert.equal(nodeOfTask(cluster), "b");
});

test("when a whole cluster shuts down, the managers outlast the protected tasks, and nothing fails over", () => {
  const cluster = protectedCluster();
  cluster.changeNode("c", (node) => ({ ...node, managerStatus: ManagerStatus.create() }));
  shutDown(cluster, "a", "b", "c");
  cluster.settle();
  assert.deepEqual([isHeld(cluster, "a"), isHeld(cluster, "c"), cluster.view.volumeMoves.count()], [false, true, 0]);
  cluster.lose("a");
  for (const id of ["b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, shuttingDown: id === "c" } }));
  cluster.settle();
  cluster.settle(600_000);
  assert.deepEqual([isHeld(cluster, "c"), cluster.states("data")], [false, ["a: active", "b: replica"]]);
});

test("a reboot switches a volume once it is protected, or after five minutes", async () => {
  for (const isArmed of [true, false]) {
    const cluster = new RebootCluster();
    unarmedCluster({}, cluster);
    await cluster.request({ nodeRefs: ["a"] });
    await cluster.tick(1_000);
    assert.match(cluster.steps().join(), /volume data is not protected yet/);
    if (isArmed) arm(cluster);
    else cluster.settle(300_000);
    await cluster.tick(1_000);
    assert.equal(nodeOfTask(cluster), "b");
  }
});
