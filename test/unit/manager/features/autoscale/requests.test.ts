// Tests autoscaling and shareable volumes through the CLI, stack files and the control API: validation, and changes
// that must leave the autoscaler's number of replicas alone.

import assert from "node:assert/strict";
import { test } from "node:test";
import { prettyService } from "../../../../../deploy/client/describe/service/pretty.ts";
import { serviceProgress } from "../../../../../deploy/client/operations/service/progress/convergence.ts";
import { commitEvents } from "../../../../../manager/features/events/commit-events.ts";
import type { ClusterEvent } from "../../../../../proto/gen/events.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { withReplicaCount } from "../../../../../proto/model/service/autoscale.ts";
import { replicasOf } from "../../../../../proto/model/service/mode.ts";
import { type Requests, ServiceCluster } from "../../../../parity/support/service-front-ends.ts";
import { AutoscaleSimulation } from "../../../../support/clusters/autoscale-simulation.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { shop, specOf, web } from "../../../deploy/docker/compose/support/project.ts";

const NAME = "shop_web";
const ROUTE = ["--route", "shop.test:80"];
const SCALED = [...ROUTE, "--autoscale", "min=2,max=9,requests=100"];
const DATA = "src=data,dst=/data";

async function started(cli: readonly string[]): Promise<ServiceCluster> {
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", { cli });
  cluster.fake.settle();
  return cluster;
}

/** Raises the load until the service has six replicas. */
function surge(cluster: ServiceCluster): void {
  new AutoscaleSimulation(cluster.fake, cluster.service(NAME).id).run(4, { requests: 550 });
  assert.equal(count(cluster), 6);
}

const count = (cluster: ServiceCluster): number | undefined => replicasOf(cluster.spec);
const update = (cluster: ServiceCluster, ...flags: readonly string[]): Promise<void> =>
  cluster.run(["service", "update", "-d", ...flags, NAME]);

test("policies that cannot work are rejected with the fix", async () => {
  const cluster = await ServiceCluster.start();
  const cases: readonly (readonly [string, readonly string[], RegExp])[] = [
    ["min=1", [], /needs max/],
    ["max=3,rps=1", [], /keys min, max, requests, cpu, memory, down-delay, idle/],
    ["max=3,cpu=0", [], /cpu: it must be a number greater than 0/],
    ["max=3", [], /needs a target per task/],
    ["min=4,max=3,cpu=1", [], /min \(4\) must not be greater than max \(3\)/],
    ["max=3,cpu=1,down-delay=0s", [], /from 1s to 24h/],
    ["max=3,cpu=1,idle=1m", [], /set min=0/],
    ["max=3,requests=5", [], /only routers count requests: add a route/],
    ["min=0,max=1", [], /add a route, or set min=1/],
    ["max=3,cpu=1", ["--mode", "global"], /only be used with replicated mode/],
    ["max=2,cpu=1", ["--mount", DATA], /all write to volume data: .* multi-writer/],
    ["max=2,cpu=1", ["--mount", DATA, "--plan"], /all write to volume data/],
  ];
  for (const [policy, flags, message] of cases)
    await assert.rejects(cluster.create("cli", { cli: ["--autoscale", policy, ...flags] }), message);
});

test("read-only, per-slot, anonymous and shareable volumes may scale, and any volume to a single task", async () => {
  for (const mount of [`${DATA},ro`, "src=d{{.Task.Slot}},dst=/data", "dst=/data", `${DATA},volume-shared`]) {
    const { warnings } = await started([...SCALED, "--mount", mount]);
    assert.equal(/separate copies of volume data/.test(warnings), /(shared|,ro)$/.test(mount), mount);
  }
  await started([...ROUTE, "--autoscale", "min=0,max=1", "--mount", DATA]);
});

test("an update is checked against the policy that it keeps", async () => {
  const cluster = await started(SCALED);
  await assert.rejects(update(cluster, "--route-rm", "shop.test"), /only routers count requests/);
  const Mounts = [{ Type: "volume", Source: "data", Target: "/data" }];
  const api = { TaskTemplate: { ContainerSpec: { Mounts } } };
  await assert.rejects(cluster.updateThroughApi({ api }), /all write to volume data/);
});

test("a new service starts within its range, with at least one task", async () => {
  assert.equal(count(await started(SCALED)), 2);
  assert.equal(count(await started([...SCALED, "--replicas", "50"])), 9);
  assert.equal(count(await started([...ROUTE, "--autoscale", "min=0,max=1", "--replicas", "0"])), 1);
});

test("scaling is an event but no revision, and updates and rollbacks keep the count", async () => {
  const cluster = await started([...SCALED, "--update-failure-action", "rollback"]);
  const events: ClusterEvent[] = [];
  cluster.fake.store.subscribe((commit) => events.push(...commitEvents({ ...commit, view: cluster.fake.view })));
  await update(cluster, "--image", "web:2");
  cluster.fake.settle();
  surge(cluster);
  const scaled = events.filter(({ type }) => type === "autoscale");
  assert.partialDeepStrictEqual(scaled, [{ action: "scaled_up", attributes: { name: NAME, "replicas.old": "2" } }]);
  assert.match(scaled[0]?.attributes["reason"] ?? "", /^\d+ requests\/s at a target of 100 per task$/);
  assert.match(
    prettyService(cluster.service(NAME), cluster.fake.nowMs),
    /min=2,max=9,requests=100\n Last scaled:.* to 6/,
  );
  assert.equal(cluster.service(NAME).revision, 2);
  await cluster.run(["service", "rollback", "-d", NAME]);
  assert.deepEqual([cluster.spec.task.container.image, count(cluster)], ["web:1", 6]);
  await update(cluster, "--autoscale", "min=2,max=4,requests=100");
  assert.equal(count(cluster), 4);
  await update(cluster, "--autoscale", "none");
  assert.deepEqual([cluster.spec.autoscale, count(cluster)], [undefined, 4]);
});

test("an automatic rollback keeps the replicas that were added during the update", async () => {
  const cluster = await started([...SCALED, "--update-failure-action", "rollback"]);
  await update(cluster, "--image", "stuck:1", "--update-progress-deadline", "1m");
  surge(cluster);
  cluster.until(() => cluster.spec.task.container.image === "web:1");
  assert.equal(count(cluster), 6);
});

test("setting the count of an autoscaled service fails, also if the update has other changes", async () => {
  const cluster = await started(SCALED);
  await assert.rejects(cluster.run(["service", "scale", "-d", `${NAME}=2`]), /is autoscaled: .*--autoscale none/);
  await assert.rejects(update(cluster, "--replicas", "5"), /is autoscaled/);
  await assert.rejects(update(cluster, "--replicas", "5", "--image", "web:2"), /leave out the number of replicas/);
  assert.deepEqual([cluster.spec.task.container.image, count(cluster)], ["web:1", 2]);
  await update(cluster, "--autoscale", "min=3,max=9,requests=100", "--replicas", "3");
  await update(cluster, "--autoscale", "none");
  await assert.rejects(update(cluster, "--autoscale", "max=9,requests=100", "--replicas", "5"), /is autoscaled/);
  await update(cluster, "--autoscale", "none", "--replicas", "0");
  assert.equal(count(cluster), 0);
});

test("scaling does not make an update stale, but another user's update does", async () => {
  const cluster = await started(SCALED);
  const { id, meta, spec } = cluster.service(NAME);
  const send = (labels: Record<string, string>, base = spec): Promise<unknown> =>
    cluster.control.updateService(
      { id, version: meta.version, spec: { ...base, labels, autoscale: undefined } },
      LOCAL,
    );
  surge(cluster);
  await assert.rejects(send({}, withReplicaCount(spec, 3)), refusal("OutOfSequence", /out of sequence/));
  await assert.rejects(send({ by: "first" }, withReplicaCount(spec, 3)), refusal("OutOfSequence", /out of sequence/));
  await send({ by: "first" });
  assert.deepEqual([cluster.spec.labels, cluster.spec.autoscale?.max, count(cluster)], [{ by: "first" }, 9, 6]);
  await assert.rejects(send({ by: "second" }), refusal("OutOfSequence", /out of sequence/));
  new AutoscaleSimulation(cluster.fake, id).run(4, { requests: 2_000 });
  assert.equal(count(cluster), 9);
  await assert.rejects(send({ by: "second" }), refusal("OutOfSequence", /out of sequence/));
});

test("an update that was read between two scalings may repeat the number that it saw", async () => {
  const cluster = await started(SCALED);
  surge(cluster);
  const { id, meta, spec } = cluster.service(NAME);
  new AutoscaleSimulation(cluster.fake, id).run(4, { requests: 2_000 });
  const send = (replicas: number): Promise<unknown> =>
    cluster.control.updateService(
      { id, version: meta.version, spec: { ...withReplicaCount(spec, replicas), labels: { a: "b" } } },
      LOCAL,
    );
  await assert.rejects(send(2), refusal("OutOfSequence", /out of sequence/));
  await send(6);
  assert.deepEqual([cluster.spec.labels, count(cluster)], [{ a: "b" }, 9]);
});

test("a new version of a stopped service starts one task, and other changes do not", async () => {
  const cluster = await started([...ROUTE, "--autoscale", "min=0,max=1,idle=10s"]);
  new AutoscaleSimulation(cluster.fake, cluster.service(NAME).id).run(12);
  await update(cluster, "--label-add", "a=b");
  assert.equal(count(cluster), 0);
  await update(cluster, "--image", "web:2");
  assert.equal(count(cluster), 1);
});

test("a redeploy, and the rollback of a failed one, keep the count; a file without the key ends autoscaling", async () => {
  const cluster = await ServiceCluster.start();
  const file = (image: string): string =>
    `services: {web: {image: "${image}", x-tsswarm: {routes: ["shop.test:80"], autoscale: {min: 2, max: 9, requests: 100}}}}`;
  await cluster.deploy(shop(file("web:1")).spec);
  surge(cluster);
  const { steps } = await cluster.send(shop(file("web:1")).spec, { dryRun: true });
  assert.deepEqual(
    steps.flatMap(({ differences }) => differences),
    [],
  );
  assert.equal((await cluster.deploy(shop(file("crash:1")).spec)).state, DeploymentState.ROLLED_BACK);
  assert.deepEqual([cluster.spec.task.container.image, count(cluster)], ["web:1", 6]);
  await cluster.deploy(shop(web()).spec);
  assert.deepEqual([cluster.spec.autoscale, count(cluster)], [undefined, 1]);
});

test("commands do not wait for added replicas that fit on no node", async () => {
  const cluster = await ServiceCluster.start();
  const file = (image: string): string =>
    `services: {web: {image: "${image}", deploy: {resources: {reservations: {cpus: "5"}}}, x-tsswarm: {routes: ["shop.test:80"], autoscale: {min: 2, max: 9, requests: 100}}}}`;
  await cluster.deploy(shop(file("web:1")).spec);
  surge(cluster);
  const service = cluster.service(NAME);
  const { countText, outcome } = serviceProgress(service, cluster.fake.tasksOf(service.id), 0);
  assert.deepEqual([countText, outcome.kind], ["3 out of 3 tasks", "converged"]);
  assert.equal((await cluster.deploy(shop(file("web:2")).spec)).state, DeploymentState.COMPLETE);
  assert.deepEqual(
    cluster.fake.running(service.id).map(({ spec }) => spec.container.image),
    ["web:2", "web:2", "web:2"],
  );
});

test("volume-shared replaces no task, survives Docker's API, and is removed only explicitly", async () => {
  const cluster = await started(["--mount", DATA]);
  const shared = (): unknown => cluster.spec.task.container.mounts[0]?.volumeShared;
  const before = cluster.running();
  await update(cluster, "--mount-add", `${DATA},volume-shared`);
  cluster.fake.settle();
  assert.deepEqual([shared(), cluster.running()], [true, before]);
  const Mounts = ["data", "other"].map((name) => ({ Type: "volume", Source: name, Target: `/${name}` }));
  const requests: Requests = { api: { TaskTemplate: { ContainerSpec: { Mounts } } } };
  await cluster.updateThroughApi(requests);
  assert.deepEqual(
    cluster.spec.task.container.mounts.map(({ volumeShared }) => volumeShared),
    [true, undefined],
  );
  await update(cluster, "--mount-rm", "/other", "--mount-add", `${DATA},volume-shared=false`);
  assert.equal(shared(), undefined);
});

test("a stack file lists its shareable volumes", async () => {
  const cluster = await ServiceCluster.start();
  const file = (extension: string): string =>
    `services: {web: {image: "web:1", volumes: ["data:/data"], x-tsswarm: {${extension}}}}\nvolumes: {data: {}}`;
  const scaled = "autoscale: {max: 3, cpu: 1}";
  assert.throws(() => specOf(file("shared_volumes: [logs]")), /does not mount volume logs/);
  assert.throws(() => specOf(file("autoscale: {max: 3, rps: 1}")), /Additional property rps/);
  await cluster.deploy(shop(file(`${scaled}, shared_volumes: [data]`)).spec);
  await assert.rejects(cluster.send(shop(file(scaled)).spec), /all write to volume shop_data/);
  await cluster.deploy(shop(file("")).spec);
  assert.equal(cluster.spec.task.container.mounts[0]?.volumeShared, undefined);
});
