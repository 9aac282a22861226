// Service updates through Docker's API that change nothing, or that depend on the API version.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Json } from "../../deploy/docker/json/value.ts";
import { swapOf } from "../../proto/model/task/swap.ts";
import { Rejected, ServiceCluster } from "./support/service-front-ends.ts";

const MIB = 2 ** 20;
const NEXT = { api: { TaskTemplate: { ContainerSpec: { Image: "web:2" } } }, stack: { image: "web:2" } };

test("an unchanged spec raises only the version, even during an update", async () => {
  const cluster = await ServiceCluster.start();
  await cluster.create("api", {});
  cluster.fake.settle();
  await cluster.updateThroughApi(NEXT);
  cluster.until(() => cluster.service("shop_web").updateStatus !== undefined);
  const before = cluster.service("shop_web");
  cluster.fake.nowMs += 1_000;
  await cluster.updateThroughApi(NEXT);
  const after = cluster.service("shop_web");
  assert.ok(after.meta.version > before.meta.version);
  assert.deepEqual(after, { ...before, meta: { ...before.meta, version: after.meta.version } });
  assert.equal(after.previousSpec?.task.container.image, "web:1");
});

test("an unchanged spec does not disturb a deployment", async () => {
  const outcome = async (isUpdated: boolean): Promise<unknown> => {
    const cluster = await ServiceCluster.start();
    await cluster.create("stack", {});
    cluster.finish();
    await cluster.submitStack(NEXT);
    cluster.until(() => cluster.service("shop_web").updateStatus !== undefined);
    const { id, spec } = cluster.service("shop_web");
    const ContainerSpec = { Image: "web:2", Labels: spec.task.container.labels };
    if (isUpdated) await cluster.updateThroughApi({ api: { TaskTemplate: { ContainerSpec } } });
    return [cluster.finish().state, cluster.fake.tasksOf(id).length, cluster.service("shop_web").revision];
  };
  assert.deepEqual(await outcome(true), await outcome(false));
});

test("omitted swap settings are kept before API 1.52, and cleared from then on", async () => {
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", { cli: ["--limit-memory=64m", "--memory-swap=32m", "--memory-swappiness=7"] });
  const update = async (version: number, memory: number, swap: Record<string, Json> = {}): Promise<unknown> => {
    const Resources = { Limits: { MemoryBytes: memory * MIB }, ...swap };
    await cluster.updateThroughApi({ api: { TaskTemplate: { Resources } } }, version);
    return [swapOf(cluster.spec.task.limits), cluster.spec.task.limits.memorySwappiness];
  };
  assert.deepEqual(await update(51, 80), [32 * MIB, 7]);
  assert.deepEqual(await update(52, 112, { SwapBytes: 0, MemorySwappiness: 0 }), [0, 0]);
  assert.deepEqual(await update(52, 64), [undefined, undefined]);
  assert.deepEqual(await update(52, 64, { SwapBytes: -1 }), [-1, undefined]);
  assert.deepEqual(await update(52, 0, { SwapBytes: -1 }), [undefined, undefined]);
  await assert.rejects(update(52, 0, { SwapBytes: MIB }), Rejected);
});
