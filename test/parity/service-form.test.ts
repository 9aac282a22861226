// The form in which a Docker client sent a service is no setting: storing it is no update, and other front ends keep it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { apiSpecJson, withInsertedDefaults } from "../../deploy/docker/json/swarm/api-spec.ts";
import { specDifferences } from "../../proto/model/service/spec-diff.ts";
import { UpdateConfig_Order } from "../../proto/gen/specs.ts";
import { ServiceCluster } from "./support/service-front-ends.ts";

const WINDOW = { TaskTemplate: { RestartPolicy: { Window: 0 } } };

test("an update of only the form reads back, and keeps the tasks, the revision and the previous spec", async () => {
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", { cliUpdate: ["--label-add", "a=1"] });
  const before = cluster.service("shop_web");
  await cluster.updateThroughApi({ api: WINDOW });
  const { previousSpec, revision, spec, specVersion } = cluster.service("shop_web");
  assert.partialDeepStrictEqual(apiSpecJson(spec), WINDOW);
  assert.deepEqual([previousSpec, revision, specVersion], [before.previousSpec, before.revision, before.specVersion]);
  assert.deepEqual(specDifferences(before.spec, spec), []);
});

test("the CLI keeps the form, and an unchanged stack deploy remains unchanged", async () => {
  const cluster = await ServiceCluster.start();
  const stack = { deploy: { replicas: 0 } };
  await cluster.create("stack", { stack });
  cluster.finish();
  const { labels } = cluster.service("shop_web").spec.task.container;
  const TaskTemplate = { ...WINDOW.TaskTemplate, ContainerSpec: { Labels: labels } };
  await cluster.updateThroughApi({ api: { TaskTemplate, Mode: { Replicated: { Replicas: 0 } } } });
  const before = cluster.service("shop_web");
  await cluster.submitStack({ stack });
  cluster.finish();
  assert.deepEqual(cluster.service("shop_web"), before);
  await cluster.run(["service", "update", "-d", "--env-add", "A=1", "shop_web"]);
  assert.partialDeepStrictEqual(apiSpecJson(cluster.service("shop_web").spec), WINDOW);
});

test("stop-first is stored even if it is all that a client sets, and no task is replaced", async () => {
  const cluster = await ServiceCluster.start();
  await cluster.create("api", { api: { UpdateConfig: { Parallelism: 2 } } });
  const { spec, specVersion } = cluster.service("shop_web");
  assert.equal(spec.update.order, undefined);
  assert.partialDeepStrictEqual(apiSpecJson(spec), { UpdateConfig: { Order: "stop-first" } });
  await cluster.updateThroughApi({ api: apiSpecJson(spec) });
  assert.equal(cluster.spec.update.order, UpdateConfig_Order.STOP_FIRST);
  assert.equal(cluster.service("shop_web").specVersion, specVersion);
  await cluster.updateThroughApi({ api: { ...apiSpecJson(spec), UpdateConfig: { Parallelism: 2, Order: "" } } });
  assert.equal(cluster.spec.update.order, undefined);
});

for (const frontEnd of ["cli", "stack"] as const)
  test(`a variable that is removed through the ${frontEnd} does not survive in the form`, async () => {
    const cluster = await ServiceCluster.start();
    const deploy = { replicas: 0 };
    await cluster.create("stack", { stack: { deploy, environment: ["A=1", "PW=old"] } });
    cluster.finish();
    const stored = (): string => JSON.stringify(cluster.service("shop_web").spec);
    const ContainerSpec = { Env: ["PW=old", "A=1"], Labels: cluster.service("shop_web").spec.task.container.labels };
    await cluster.updateThroughApi({ api: { TaskTemplate: { ContainerSpec }, Mode: { Replicated: { Replicas: 0 } } } });
    assert.match(cluster.service("shop_web").spec.dockerForm ?? "", /PW=old/);
    if (frontEnd === "cli") await cluster.run(["service", "update", "-d", "--env-rm", "PW", "shop_web"]);
    else await cluster.submitStack({ stack: { deploy, environment: ["A=1"] } });
    cluster.finish();
    assert.doesNotMatch(stored(), /PW=old/);
  });

for (const mode of ["Replicated", "ReplicatedJob"])
  test(`a ${mode} service that was read with its defaults can be sent back, which replaces no task`, async () => {
    const cluster = await ServiceCluster.start();
    await cluster.create("api", { api: { Mode: { [mode]: {} } } });
    const { spec, specVersion } = cluster.service("shop_web");
    await cluster.updateThroughApi({ api: withInsertedDefaults(apiSpecJson(spec)) });
    assert.equal(cluster.service("shop_web").specVersion, specVersion);
  });
