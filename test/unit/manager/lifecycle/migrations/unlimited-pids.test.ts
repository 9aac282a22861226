// Tests that a file with a process limit of -1 means no change for a service that 0.4.0 deployed from it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { UNLIMITED_PIDS } from "../../../../../manager/lifecycle/migrations/unlimited-pids.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import type { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";
import { Bench, assertDenied } from "../../control/users/deployer/support/bench.ts";

function file(pids: number, image = "web:1"): StackSpec {
  const web = { image, deploy: { resources: { limits: { pids } } } };
  return shop(JSON.stringify({ name: "shop", services: { web } }), { isUp: false }).spec;
}

async function upgraded(): Promise<Bench> {
  const bench = await Bench.open();
  bench.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1" }))));
  await bench.deploy(file(0));
  await migrateState(bench.fake.store, [UNLIMITED_PIDS]);
  return bench;
}

/** Deploys as the deployer, and returns the running task. */
async function deploy(bench: Bench, stack: StackSpec): Promise<{ readonly id: string; readonly pids: number }> {
  await bench.submit(stack);
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
  bench.fake.settle();
  const { id, spec } = bench.fake.running(bench.service("shop_web").id)[0] ?? assert.fail();
  return { id, pids: spec.limits.pids };
}

test("-1 needs no grant and replaces no task, and later tasks have no limit", async () => {
  const bench = await upgraded();
  const first = await deploy(bench, file(0));
  assert.deepEqual(await deploy(bench, file(-1)), { ...first, pids: -1 });
  const { revision } = bench.service("shop_web");
  assert.deepEqual(await deploy(bench, file(-1)), { ...first, pids: -1 });
  assert.equal(bench.service("shop_web").revision, revision);
  assert.equal((await deploy(bench, file(-1, "web:2"))).pids, -1);
  await deploy(bench, file(50));
  await assertDenied(bench.submit(file(-1)), /pids=-1/);
});

test("once its tasks have the default limit, -1 needs the grant and replaces them", async () => {
  const bench = await upgraded();
  const { id } = await deploy(bench, file(0, "web:2"));
  await assertDenied(bench.submit(file(-1, "web:2")), /pids=-1/);
  const { spec } = bench.service("shop_web");
  const limits = { ...spec.task.limits, pids: -1, inheritsPids: true };
  await assertDenied(bench.update({ ...spec, task: { ...spec.task, limits } }), /pids=-1/);
  bench.allow("pids=-1");
  assert.notEqual((await deploy(bench, file(-1, "web:2"))).id, id);
});

test("the same holds for an update, as from Docker's client", async () => {
  const bench = await upgraded();
  const first = await deploy(bench, file(0));
  const { spec } = bench.service("shop_web");
  await bench.update({ ...spec, task: { ...spec.task, limits: { ...spec.task.limits, pids: -1 } } });
  assert.deepEqual(await deploy(bench, file(-1)), { ...first, pids: -1 });
});
