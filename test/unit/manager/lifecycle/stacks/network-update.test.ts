// Containers can join a project's networks, including those that an earlier deploy created.

import assert from "node:assert/strict";
import { test } from "node:test";
import { findAttachable } from "../../../../../manager/mechanisms/dispatcher/network/attachments.ts";
import type { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { COMPOSE_PROJECT_LABEL, DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";
import { Bench } from "../../control/users/deployer/support/bench.ts";

function project(more = "", network = "{}"): StackSpec {
  return shop(`{ services: { web: { image: "good:1" }, ${more} }, networks: { default: ${network} } }`, { isUp: true })
    .spec;
}

function closed(spec: StackSpec): StackSpec {
  return { ...spec, networks: spec.networks.map((network) => ({ ...network, attachable: false, labels: {} })) };
}

function attach({ fake }: Bench): unknown {
  return findAttachable(fake.view, { nodeId: "n1", ref: "shop_default" });
}

test("a bridge becomes attachable, and an overlay stays as it is written", async () => {
  const bench = await Bench.open();
  await bench.deploy(project());
  assert.ok(attach(bench));
  assert.equal(project("", "{ driver: overlay }").networks[0]?.attachable, false);
});

test("a deployer's deploy opens an existing network without restarts, and a rollback closes it", async () => {
  const bench = await Bench.open();
  await bench.deploy(closed(project()));
  const running = bench.running();
  const label = (): unknown => bench.fake.view.networks.byName("shop_default")[0]?.spec.labels[COMPOSE_PROJECT_LABEL];
  assert.equal((await bench.deploy(project('bad: { image: "crash:1" }'))).state, DeploymentState.ROLLED_BACK);
  assert.throws(() => attach(bench), /not manually attachable/);
  assert.equal(label(), undefined);
  await bench.submit(project());
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  assert.ok(attach(bench));
  assert.equal(label(), "shop");
  assert.deepEqual(bench.running()["shop_web"], running["shop_web"]);
});
