// Tests the address pools of new and upgraded clusters, and changing them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { spanOf } from "../../../../manager/mechanisms/addresses/span.ts";
import { ClusterSpec, type AddressPool } from "../../../../proto/gen/specs.ts";
import { ManagerGroup } from "../../../support/manager/manager-group.ts";
import { LOCAL, refusal, set, spec } from "../../../support/clusters/network-control.ts";

type Control = Awaited<ReturnType<typeof set>>["control"];

async function subnetOfNew(control: Control, name: string): Promise<string | undefined> {
  return (await control.createNetwork({ spec: spec(name) }, LOCAL)).network?.ipam[0]?.subnet;
}

async function setPools(control: Control, addressPools: readonly AddressPool[]): Promise<unknown> {
  const { meta, spec: before = ClusterSpec.create() } = await control.getCluster({}, LOCAL);
  const request = { version: meta?.version ?? 0, rotateWorkerToken: false, rotateManagerToken: false };
  return (await control.updateCluster({ ...request, spec: { ...before, addressPools } }, LOCAL)).spec?.addressPools;
}

test("a new cluster stores its default pools, whose networks fit 1,000 services during an update", async () => {
  const group = new ManagerGroup({ seed: 1 });
  await group.init();
  const { control } = group.leader();
  const cluster = await group.settle(control.getCluster({}, LOCAL));
  // An older leader would read an empty list as 10.0.0.0/8.
  assert.deepEqual(cluster.spec?.addressPools[0], { base: "10.58.0.0/15", size: 20 });
  const { network } = await group.settle(control.createNetwork({ spec: spec("app") }, LOCAL));
  const [config = assert.fail("no subnet")] = network?.ipam ?? [];
  assert.equal(config.subnet, "10.58.0.0/20");
  // Each has a virtual IP, an old task and a new task.
  assert.ok(spanOf(config).total >= 3 * 1_000);
  await group.close();
});

test("a cluster that stored no pool keeps 10.0.0.0/8 until its pools are changed", async () => {
  const { control, store } = await set();
  assert.equal(await subnetOfNew(control, "a"), "10.0.0.0/16");
  assert.deepEqual(await setPools(control, []), []);
  assert.equal(await subnetOfNew(control, "b"), "10.1.0.0/16");
  const pools = [{ base: "10.0.0.0/14", size: 22 }];
  assert.deepEqual(await setPools(control, pools), pools);
  assert.equal(await subnetOfNew(control, "c"), "10.2.0.0/22");
  assert.equal(store.view().networks.byName("a")[0]?.ipam[0]?.subnet, "10.0.0.0/16");
  assert.deepEqual(await setPools(control, []), pools);
});

test("rejects a pool in a reserved range, and names the fix for a full one", async () => {
  const { control } = await set();
  await assert.rejects(
    setPools(control, [{ base: "127.0.0.0/16", size: 24 }]),
    refusal("InvalidArgument", /^address_pools\[0\]\.base "127\.0\.0\.0\/16" is not valid: it overlaps loopback/),
  );
  await setPools(control, [{ base: "10.9.0.0/24", size: 24 }]);
  await subnetOfNew(control, "a");
  await assert.rejects(subnetOfNew(control, "b"), refusal("ResourceExhausted", /swarm update --default-addr-pool/));
});
