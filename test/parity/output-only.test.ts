// Docker's API rejects a change to a setting that it only shows, and accepts the values that clients send back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ServiceCluster, created } from "./support/service-front-ends.ts";

const sending = (ContainerSpec: object) => ({ api: { TaskTemplate: { ContainerSpec } } });

test("a create rejects them, unless they have their defaults", async () => {
  await assert.rejects(created("api", sending({ Devices: ["/dev/fuse"], ShmSize: 1 })), /cannot set Devices, ShmSize/);
  await created("api", sending({ Privileged: false, Devices: [], PidMode: "", IpcMode: "private", ShmSize: 0 }));
});

test("an update rejects them, unless they equal the stored ones", async () => {
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", { cli: ["--privileged", "--shm-size=1m"] });
  await assert.rejects(cluster.updateThroughApi(sending({ Privileged: false })), /cannot set Privileged/);
  await cluster.updateThroughApi(sending({ Privileged: true, ShmSize: 2 ** 20, Env: ["A=1"] }));
  assert.partialDeepStrictEqual(cluster.spec.task.container, { privileged: true, env: ["A=1"] });
});
