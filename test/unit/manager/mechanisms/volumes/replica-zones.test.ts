// New volume replicas prefer another zone and a node with room, and existing ones stay.

import assert from "node:assert/strict";
import { test } from "node:test";
import { REPLACE_AFTER_MS } from "../../../../../manager/mechanisms/volumes/replicas/placement.ts";
import { Resources } from "../../../../../proto/gen/specs.ts";
import { EpochCluster, replicated } from "../../../../support/clusters/epoch-cluster.ts";

const NODES = ["a", "b", "c", "d", "e"];
const memoryBytes = 1e9;

/** `zones` has one character per node. */
function setZones(cluster: EpochCluster, zones: string): void {
  for (const [index, id] of NODES.entries())
    cluster.changeNode(id, (node) => ({
      ...node,
      spec: { ...node.spec, labels: { zone: zones.charAt(index) } },
      description: { ...node.description, resources: Resources.create({ memoryBytes }) },
    }));
}

function fill(cluster: EpochCluster, id: string): void {
  cluster.start(`filler-${id}`, [], { constraints: [`node.id==${id}`], memoryBytes });
}

function running(zones: string, { full = [] as readonly string[], replicas = "2" } = {}): EpochCluster {
  const cluster = new EpochCluster();
  for (const id of ["d", "e"]) {
    cluster.addNode(id);
    cluster.setBtrfs(id, true);
  }
  setZones(cluster, zones);
  for (const id of full) fill(cluster, id);
  assert.equal(cluster.start("db", [replicated("data", { replicas })], { memoryBytes }).nodeId, "a");
  return cluster;
}

test("each replica goes to a zone without a copy, if there is one", () => {
  assert.deepEqual(running("11223", { replicas: "3" }).jobs(), ["replicate c", "replicate e"]);
  assert.deepEqual(running("11111").jobs(), ["replicate b"]);
});

test("a replica prefers a node with room for the task, but not to another zone", () => {
  assert.deepEqual(running("", { full: ["b", "c"] }).jobs(), ["replicate d"]);
  assert.deepEqual(running("11122", { full: ["d", "e"] }).jobs(), ["replicate d"]);
});

test("a replacement avoids the zones of the remaining copies", () => {
  const cluster = running("12323", { replicas: "3" });
  cluster.lose("c");
  cluster.settle(1_000);
  cluster.settle(REPLACE_AFTER_MS);
  assert.deepEqual(cluster.jobs(), ["replicate b", "replicate e"]);
});

test("a replica stays when its node fills up and joins the home's zone", () => {
  const cluster = running("");
  const jobIds = (): readonly string[] => cluster.view.volumeJobs.all().map(({ id }) => id);
  const before = jobIds();
  fill(cluster, "b");
  setZones(cluster, "11222");
  cluster.settle(2 * REPLACE_AFTER_MS);
  assert.deepEqual([cluster.jobs(), jobIds()], [["replicate b"], before]);
});
