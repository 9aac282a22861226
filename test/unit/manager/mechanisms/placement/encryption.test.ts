// Tests that the tasks of encrypted networks run only on nodes that can encrypt.

import assert from "node:assert/strict";
import { test } from "node:test";
import { filtersFor } from "../../../../../manager/mechanisms/placement/filters.ts";
import { NodeLoad } from "../../../../../manager/mechanisms/placement/node-load.ts";
import { placementRequestOf } from "../../../../../manager/mechanisms/placement/request.ts";
import type { NodeDescription } from "../../../../../proto/gen/objects.ts";
import type { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { addCluster } from "../../../../support/manager/cluster-state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { web } from "../../../../support/clusters/network-control.ts";
import { withWireGuard, withoutWireGuard } from "../../../../support/fixtures/tunnel-nodes.ts";

async function open(mode?: ServiceSpec["mode"]): Promise<FakeCluster> {
  const cluster = new FakeCluster();
  await addCluster(cluster.store);
  cluster.createNetwork("secret", { options: { encrypted: "" } });
  for (const each of [withWireGuard("a"), withWireGuard("b"), withoutWireGuard("c"), withoutWireGuard("d")]) {
    cluster.addNode(each.hostname);
    describe(cluster, each);
  }
  const spec = web("web", { places: [{ target: "secret" }] });
  cluster.createService("web", normalizeServiceSpec({ ...spec, mode: mode ?? spec.mode }));
  cluster.settle();
  return cluster;
}

function describe(cluster: FakeCluster, description: NodeDescription): void {
  cluster.changeNode(description.hostname, (node) => ({ ...node, description }));
}

function nodesOf(cluster: FakeCluster): string {
  cluster.settle();
  return [...new Set(cluster.running("web").map(({ nodeId }) => nodeId))].sort().join();
}

test("replicas avoid unfit nodes, and leave one that comes back without WireGuard", async () => {
  const cluster = await open();
  assert.equal(nodesOf(cluster), "a,b");
  describe(cluster, { ...withWireGuard("a"), tunnel: undefined });
  assert.equal(nodesOf(cluster), "a,b", "a report that is not stored yet moves nothing");
  describe(cluster, withWireGuard("a"));
  describe(cluster, withoutWireGuard("b"));
  assert.deepEqual([nodesOf(cluster), cluster.running("web").length], ["a", 3]);
  describe(cluster, withoutWireGuard("a"));
  assert.equal(nodesOf(cluster), "");
  assert.equal(
    cluster.wanted("web")[0]?.status.error,
    "no suitable node (encrypted networks not supported on 4 nodes)",
  );
  describe(cluster, withWireGuard("c"));
  assert.equal(nodesOf(cluster), "c");
});

test("a global service's task waits on an unfit node, and says why", async () => {
  const cluster = await open({ $case: "global", value: {} });
  describe(cluster, withoutWireGuard("b"));
  assert.equal(nodesOf(cluster), "a");
  const reasons = ["b", "c"].flatMap((id) => {
    const [task, node] = [cluster.wanted("web").find(({ nodeId }) => nodeId === id), cluster.view.nodes.get(id)];
    assert.ok(task && node);
    return filtersFor(placementRequestOf(cluster.view, task)).flatMap((each) => each.refusals(new NodeLoad(node, [])));
  });
  assert.deepEqual(reasons, [
    { message: "network secret is encrypted: the node has no WireGuard", remedy: "install wireguard-go on b" },
    { message: "network secret is encrypted: the node has no WireGuard", remedy: "install wireguard-go on c" },
  ]);
  describe(cluster, withWireGuard("b"));
  assert.equal(nodesOf(cluster), "a,b");
});
