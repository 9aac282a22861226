// Tests how the leader places tasks whose volumes a plugin stores, and which retired copies it lets a node prune.

import assert from "node:assert/strict";
import { test } from "node:test";
import { findNode } from "../../../../../manager/lifecycle/nodes/nodes.ts";
import { neededVolumes } from "../../../../../manager/mechanisms/dispatcher/volume-reports.ts";
import { VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../../../proto/gen/volumes.ts";
import { hasExclusiveData } from "../../../../../proto/model/volume/storage.ts";
import { addService } from "../../../../support/manager/cluster-state.ts";
import { VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { mounting, putCopy, volumeStore } from "../../../../support/manager/volume-state.ts";

const MOUNT = local("data", { volumeDriver: "rclone", volumeOptions: { size: "1" } });

function setDrivers(cluster: VolumeCluster, id: string, drivers: readonly string[]): void {
  cluster.commit((tx) => {
    const node = findNode(tx, id);
    const description = {
      ...node.description,
      engineVersion: "0.3.0",
      volumeSupport: VolumeSupport.create({ drivers }),
    };
    tx.nodes.update({ ...node, description });
  });
  cluster.settle();
}

test("a task waits for a node with its driver, keeps running without it, and has no home", () => {
  const cluster = new VolumeCluster();
  for (const id of ["a", "b", "c"]) setDrivers(cluster, id, ["other"]);
  cluster.createService("db", specOf("db", [MOUNT]));
  cluster.settle();
  assert.equal(cluster.reasonOf("db"), "no suitable node (missing plugin on 3 nodes)");
  setDrivers(cluster, "b", ["rclone"]);
  const { id, nodeId } = cluster.first("db");
  assert.equal(nodeId, "b");
  setDrivers(cluster, "b", []);
  setDrivers(cluster, "c", ["rclone"]);
  assert.equal(cluster.first("db").id, id);
  cluster.forceUpdate("db");
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "c");
});

test("a plugin's volume is exclusive data, and needs a release that has plugins", () => {
  assert.ok(hasExclusiveData(specOf("db", [MOUNT])));
});

test("a service's retired copy is needed until the copy that replaced it is active", async () => {
  const store = await volumeStore();
  await addService(store, "s1", { spec: mounting("db", "data") });
  const { ACTIVE, RETIRED, SEALED } = VolumeDisk_State;
  const isNeeded = async (own: Partial<VolumeDisk>, newer: Partial<VolumeDisk>): Promise<boolean> => {
    await putCopy(store, "n1.data", { disk: VolumeDisk.create({ lineage: "L", epoch: 1, state: RETIRED, ...own }) });
    await putCopy(store, "n2.data", { disk: VolumeDisk.create({ lineage: "L", epoch: 2, state: ACTIVE, ...newer }) });
    return neededVolumes(store.view(), findNode(store.view(), "n1"), ["data"]).names.length > 0;
  };
  assert.equal(await isNeeded({}, {}), false);
  for (const own of [{ state: SEALED }, { diverged: true }, { epoch: 2 }]) assert.ok(await isNeeded(own, {}));
  for (const newer of [{ state: SEALED }, { lineage: "other" }]) assert.ok(await isNeeded({}, newer));
});
