// Tests updates of a service that is stopped while idle, and what waits for a routed task that drains for long.

import assert from "node:assert/strict";
import { test } from "node:test";
import { serviceProgress } from "../../../../../deploy/client/operations/service/progress/convergence.ts";
import { UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { wantsToRun } from "../../../../../proto/model/task/state.ts";
import { ServiceCluster } from "../../../../parity/support/service-front-ends.ts";
import { AutoscaleSimulation } from "../../../../support/clusters/autoscale-simulation.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const NAME = "shop_web";
const TO_ZERO = ["--route", "shop.test:80", "--autoscale", "min=0,max=1,idle=10s"];
const SLOW_ROUTE = ["--route", "shop.test:80,drain-timeout=30m"];

const simulate = (cluster: ServiceCluster): AutoscaleSimulation =>
  new AutoscaleSimulation(cluster.fake, cluster.service(NAME).id);
const running = (cluster: ServiceCluster): readonly NormalizedTask[] => cluster.fake.running(cluster.service(NAME).id);
const images = (cluster: ServiceCluster): readonly string[] => running(cluster).map(({ spec }) => spec.container.image);
const state = (cluster: ServiceCluster): UpdateStatus_State | undefined => cluster.service(NAME).updateStatus?.state;
const update = (cluster: ServiceCluster, ...flags: readonly string[]): Promise<void> =>
  cluster.run(["service", "update", "-d", ...flags, NAME]);

async function started(cli: readonly string[]): Promise<ServiceCluster> {
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", { cli });
  cluster.fake.settle();
  return cluster;
}

function idle(cluster: ServiceCluster): void {
  simulate(cluster).run(15);
  assert.deepEqual(running(cluster), []);
}

test("a broken version of a stopped service is rolled back to the last one that ran", async () => {
  const cluster = await started([...TO_ZERO, "--update-failure-action", "rollback"]);
  idle(cluster);
  await update(cluster, "--image", "web:2");
  cluster.fake.settle();
  assert.equal(state(cluster), UpdateStatus_State.COMPLETED);
  idle(cluster);
  await update(cluster, "--image", "crash:1");
  cluster.until(() => state(cluster) === UpdateStatus_State.ROLLBACK_COMPLETED);
  assert.deepEqual(images(cluster), ["web:2"]);
  idle(cluster);
});

test("by default, a broken version of a stopped service pauses the update and fails the command", async () => {
  const cluster = await started(TO_ZERO);
  idle(cluster);
  await update(cluster, "--image", "crash:1");
  cluster.until(() => state(cluster) === UpdateStatus_State.PAUSED);
  const service = cluster.service(NAME);
  assert.equal(serviceProgress(service, cluster.fake.tasksOf(service.id), 0).outcome.kind, "failed");
  await cluster.run(["service", "rollback", "-d", NAME]);
  cluster.until(() => state(cluster) === UpdateStatus_State.ROLLBACK_COMPLETED);
  assert.deepEqual(images(cluster), ["web:1"]);
});

test("a stack deploy tries the new version of a stopped service, and undoes a broken one", async () => {
  const cluster = await ServiceCluster.start();
  const deploy = async (image: string): Promise<DeploymentState> => {
    const file = `services: {web: {image: "${image}", x-tsswarm: {routes: ["shop.test:80"], autoscale: {min: 0, max: 1, idle: 10s}}}}`;
    return (await cluster.deploy(shop(file).spec)).state;
  };
  await deploy("web:1");
  idle(cluster);
  assert.equal(await deploy("web:2"), DeploymentState.COMPLETE);
  cluster.fake.settle();
  idle(cluster);
  assert.equal(await deploy("crash:1"), DeploymentState.ROLLED_BACK);
  assert.deepEqual(images(cluster), ["web:2"]);
});

test("added replicas do not wait for removed ones that are draining, unless each slot has its own data", async () => {
  const cases = [
    { mount: [], slots: [1, 3] },
    { mount: ["--mount", "src=d{{.Task.Slot}},dst=/data"], slots: [1] },
  ];
  for (const { mount, slots } of cases) {
    const cluster = await started([...SLOW_ROUTE, ...mount, "--autoscale", "max=3,requests=100", "--replicas", "2"]);
    cluster.fake.stubborn.add(cluster.service(NAME).id);
    const simulation = simulate(cluster);
    simulation.run(310);
    assert.equal(simulation.replicas, 1);
    simulation.run(5, { requests: 170 });
    assert.equal(simulation.replicas, 2);
    const serving = running(cluster).filter(({ desiredState }) => wantsToRun(desiredState));
    assert.deepEqual(serving.map(({ slot }) => slot).sort(), slots);
  }
});

test("an update does not fail while the old task drains within its route's timeout", async () => {
  const cluster = await started(SLOW_ROUTE);
  cluster.fake.stubborn.add(cluster.service(NAME).id);
  await update(cluster, "--image", "web:2");
  simulate(cluster).reconcile();
  cluster.fake.nowMs += 29 * 60_000;
  simulate(cluster).reconcile();
  assert.equal(state(cluster), UpdateStatus_State.UPDATING);
});

test("a deploy's default timeout covers the drain of each replica that the autoscaler added", async () => {
  const cluster = await ServiceCluster.start();
  const file = (image: string): string =>
    `services: {web: {image: "${image}", x-tsswarm: {routes: ["shop.test:80,drain-timeout=30m"], autoscale: {max: 3, requests: 100}}}}`;
  await cluster.deploy(shop(file("web:1")).spec);
  simulate(cluster).run(4, { requests: 550 });
  const { timeoutMs } = await cluster.deploy(shop(file("web:2")).spec);
  assert.ok(timeoutMs > 3 * 30 * 60_000, `${timeoutMs} ms`);
});
