// `docker stack deploy` sends the file's number of replicas again, which must not count as a request to scale.

import assert from "node:assert/strict";
import { test } from "node:test";
import { apiSpecJson } from "../../../../../deploy/docker/json/swarm/api-spec.ts";
import { replicasOf } from "../../../../../proto/model/service/mode.ts";
import { ServiceCluster } from "../../../../parity/support/service-front-ends.ts";

test("a redeploy keeps the autoscaler's count, and scaling or a count outside the range is rejected", async () => {
  const cluster = await ServiceCluster.start();
  await cluster.create("stack", { stack: { "x-tsswarm": { autoscale: { min: 2, max: 5, cpu: 0.5 } } } });
  cluster.finish();
  const send = (Replicas: number, TaskTemplate = {}): Promise<void> =>
    cluster.updateThroughApi({ api: { Mode: { Replicated: { Replicas } }, TaskTemplate } });
  await send(3);
  await send(3, { ContainerSpec: { Image: "web:2" } });
  const { spec } = cluster.service("shop_web");
  assert.deepEqual([spec.task.container.image, replicasOf(spec)], ["web:2", 2]);
  assert.deepEqual(apiSpecJson(spec)["Mode"], { Replicated: { Replicas: 2 } });
  await assert.rejects(send(3, { Runtime: "container" }), /is autoscaled/);
  for (const count of [0, 6]) await assert.rejects(send(count), /is autoscaled/);
});
