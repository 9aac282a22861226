// `docker stack deploy` does not let a node create an external volume. The mounts are those that the Docker CLI sends.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { JsonObject } from "../../../../../deploy/docker/json/value.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { copyOn } from "../../../../../manager/mechanisms/volumes/copies.ts";
import { type Requests, ServiceCluster } from "../../../../parity/support/service-front-ends.ts";

const IN_STACK = { [STACK_LABEL]: "shop" };
const EXTERNAL = { VolumeOptions: {} };
const MISSING = { status: 400, message: /volume "old-db" is declared as external, but no available node/ };

function mounting(mount: JsonObject, Labels: JsonObject = IN_STACK): Requests {
  const Mounts = [{ Type: "volume", Source: "old-db", Target: "/db", ...mount }];
  return { api: { Labels: IN_STACK, TaskTemplate: { ContainerSpec: { Labels, Mounts } } } };
}

test("a stack's service is neither created nor updated with an external volume that no node has", async () => {
  const cluster = await ServiceCluster.start();
  for (const mount of [EXTERNAL, { VolumeOptions: { NoCopy: true } }])
    await assert.rejects(cluster.create("api", mounting(mount)), MISSING);
  assert.deepEqual(cluster.fake.view.services.all(), []);
  await cluster.create("api", { api: { Labels: IN_STACK } });
  await assert.rejects(cluster.updateThroughApi(mounting(EXTERNAL)), MISSING);
  assert.deepEqual(cluster.spec.task.container.mounts, []);
  cluster.fake.commit((tx) =>
    tx.volumes.create({ ...copyOn(tx, tx.nodes.get("n1") ?? assert.fail(), "old-db"), reported: true }),
  );
  await cluster.updateThroughApi(mounting(EXTERNAL));
  assert.partialDeepStrictEqual(cluster.spec.task.container.mounts, [{ source: "old-db" }]);
});

test("other mounts create their volume, and a stack that already mounts one can be deployed again", async () => {
  for (const request of [
    mounting({ VolumeOptions: { Labels: IN_STACK } }),
    mounting({ ...EXTERNAL, Source: "db-{{.Task.Slot}}" }),
    mounting({ ...EXTERNAL, Source: "" }),
    // `service create`.
    mounting({ VolumeOptions: { NoCopy: true } }, {}),
    // `--mount-add`, without and with a volume option.
    mounting({}),
    mounting({ VolumeOptions: { NoCopy: true, DriverConfig: {} } }),
  ])
    await (await ServiceCluster.start()).create("api", request);
  const cluster = await ServiceCluster.start();
  await cluster.create("api", mounting({}));
  await cluster.updateThroughApi(mounting({ ...EXTERNAL, Target: "/data" }));
  assert.partialDeepStrictEqual(cluster.spec.task.container.mounts, [{ target: "/data" }]);
});
