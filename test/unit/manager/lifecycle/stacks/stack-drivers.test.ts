// Tests how a stack's plan treats volume drivers that nodes lack.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeStatus_State, VolumeSupport, Cluster } from "../../../../../proto/gen/objects.ts";
import { Mount } from "../../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const DB = specOf("shop_db", [local("shop_data", { volumeDriver: "rclone" })]);
const PLUGIN = specOf("shop_plugin", [Mount.create({ source: "/run/docker/plugins", target: "/plugins" })]);
const MISSING = /no available node reports volume driver rclone, which is used by shop_db: start its plugin/;

const stackOf = (...specs: readonly (typeof DB)[]): StackSpec =>
  StackSpec.create({ name: "shop", services: specs.map((spec) => ({ spec })) });

async function warningsOf(cluster: StackCluster, stack = stackOf(DB)): Promise<string> {
  return (await cluster.send(stack, { dryRun: true })).warnings.join("\n");
}

function lose(cluster: StackCluster, drivers: string[]): void {
  cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c" }))));
  cluster.fake.changeNode("n2", (node) => ({
    ...node,
    status: { ...node.status, state: NodeStatus_State.DOWN },
    description: { ...node.description, volumeSupport: VolumeSupport.create({ drivers }) },
  }));
}

test("a driver that no node has fails the plan, and the deploy before it changes anything", async () => {
  const cluster = new StackCluster();
  cluster.drivers.set("n1", ["other"]).set("n3", []);
  lose(cluster, ["other"]);
  for (const dryRun of [true, false]) await assert.rejects(cluster.send(stackOf(DB), { dryRun }), MISSING);
  assert.equal(cluster.fake.view.deployments.count(), 0);
});

test("a plugin counts before its node's description has it", async () => {
  const cluster = new StackCluster();
  cluster.drivers.set("n3", ["rclone"]);
  assert.doesNotMatch(await warningsOf(cluster), /rclone/);
});

test("it is only a warning if a node cannot tell, or one that is down had the driver", async () => {
  const cluster = new StackCluster();
  cluster.drivers.set("n2", undefined);
  assert.match(await warningsOf(cluster), MISSING);
  lose(cluster, ["rclone"]);
  assert.match(await warningsOf(cluster), MISSING);
});

test("it is only a warning for a service without replicas, and until the stack's own plugin runs", async () => {
  const cluster = new StackCluster();
  const stopped = { ...DB, mode: { $case: "replicated", value: { replicas: 0 } } } as const;
  assert.match(await warningsOf(cluster, stackOf(stopped)), MISSING);
  assert.match(await warningsOf(cluster, stackOf(DB, PLUGIN)), /wait until shop_plugin provides it/);
  await cluster.deploy(stackOf(PLUGIN));
  await assert.rejects(warningsOf(cluster, stackOf(DB, PLUGIN)), MISSING);
});
