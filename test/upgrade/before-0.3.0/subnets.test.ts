// An upgrade keeps the subnets of the bridge and the networks, and the address pool. Pools that this version sets also
// apply under an earlier leader.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Command, MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "subnet", before: "0.3.0", managers: 2, workers: 0 });

async function subnetOf(node: string, name: string): Promise<string> {
  return (await mixed.current(node, "network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", name)).trim();
}

async function create(command: Command, node: string, name: string): Promise<string> {
  await command(node, "network", "create", "-d", "overlay", name);
  return subnetOf(node, name);
}

test("an upgraded manager keeps its subnets and allocates from the earlier pool", async () => {
  assert.equal(await create(mixed.earlier, "m1", "a"), "10.0.0.0/16");
  await mixed.upgrade("m1");
  await mixed.lead("m1");
  assert.equal(await create(mixed.current, "m1", "b"), "10.1.0.0/16");
  assert.equal(await subnetOf("m1", "ingress"), "10.255.0.0/16");
  assert.equal(await subnetOf("m1", "bridge"), "172.30.0.0/16");
});

test("an earlier leader allocates from changed pools, and rejects a further change", async () => {
  const pool = ["swarm", "update", "--default-addr-pool"];
  assert.equal(
    await mixed.current("m1", ...pool, "10.0.0.0/14"),
    "New networks get /24 subnets of 10.0.0.0/14. Existing networks keep their subnets.\nSwarm updated.\n",
  );
  assert.equal(await create(mixed.current, "m1", "c"), "10.2.0.0/24");
  await mixed.lead("m2");
  assert.equal(await create(mixed.earlier, "m2", "d"), "10.2.1.0/24");
  const rejected = await mixed.lab.tsswarm("m1", [...pool, "10.8.0.0/14"]);
  assert.notEqual(rejected.code, 0);
  assert.match(rejected.stderr, /address pools/);
});
