// Tests that a deploy warns about homes as `service create` and `service update` do.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";

function stackOn(nodes: Readonly<Record<string, string>>): StackSpec {
  const services = Object.entries(nodes).map(([name, node]) => ({
    ...StackService.create(),
    spec: specOf(name, [local("shop_data")], { constraints: [`node.id==${node}`] }),
  }));
  return { ...StackSpec.create({ name: "shop" }), services };
}

test("a deploy warns of services that get different copies of a volume", async () => {
  const { warnings } = await new StackCluster().send(stackOn({ shop_a: "n1", shop_b: "n2" }));
  assert.match(warnings.join("\n"), /services shop_a and shop_b mount volume shop_data on different nodes/);
});

test("a deploy warns of a home that is unavailable", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(stackOn({ shop_a: "n1" }));
  cluster.fake.setAvailability("n1", NodeSpec_Availability.PAUSE);
  const { warnings } = await cluster.send(stackOn({ shop_a: "n1" }));
  assert.match(warnings.join("\n"), /the data of volume shop_data is on host-n1/);
});
