// What happens to tasks that share a volume when their node is down only because its daemon is paused.

import assert from "node:assert/strict";
import { test } from "node:test";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { wantsToRun } from "../../../../../../proto/model/task/state.ts";
import { EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";

const FAILOVER = { "failover-max-loss": "1m", "failover-group": "shop" };
const NODES = ["a", "b", "c"];
const SERVICES = ["db", "web", "reader"];

function pausedCluster(): { readonly cluster: EpochCluster; readonly before: readonly string[] } {
  const cluster = new EpochCluster();
  for (const id of NODES)
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  for (const name of SERVICES) cluster.exempt.add(name);
  cluster.start("db", [replicated("data", FAILOVER)]);
  cluster.start("web", [replicated("uploads", FAILOVER)], { replicas: 2 });
  cluster.start("reader", [{ ...replicated("uploads", FAILOVER), readOnly: true }], { replicas: 2 });
  const before = desiredIds(cluster);
  assert.equal(before.length, 5);
  for (const node of NODES) cluster.lose(node, true);
  cluster.settle();
  cluster.settle(5_000);
  return { cluster, before };
}

function desiredIds({ view }: EpochCluster): readonly string[] {
  const desired = view.tasks.all().filter(({ desiredState }) => wantsToRun(desiredState));
  return desired.map(({ id }) => id).sort();
}

test("they run on, however often that happens", () => {
  const { before, cluster } = pausedCluster();
  for (let round = 0; round < 3; round += 1) {
    for (const node of NODES) cluster.bringBack(node);
    cluster.settle();
    cluster.settle(60_000);
    assert.deepEqual(desiredIds(cluster), before);
    for (const node of NODES) cluster.lose(node, true);
    cluster.settle();
  }
});

test("they are replaced as usual if the host then dies and returns", () => {
  const { before, cluster } = pausedCluster();
  for (const node of NODES) cluster.lose(node);
  cluster.settle();
  for (const node of NODES) cluster.bringBack(node);
  cluster.settle();
  cluster.settle(60_000);
  assert.equal(desiredIds(cluster).length, before.length);
  assert.ok(cluster.running("web").every(({ id }) => !before.includes(id)));
  assert.equal(cluster.running("web").length, 2);
});
