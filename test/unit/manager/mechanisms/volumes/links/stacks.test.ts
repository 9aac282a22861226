// Services and jobs that a file links by volumes start on one node, under `stack deploy` and under `up`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../../../../../proto/gen/objects.ts";
import { CronSchedule, PortConfig, PortConfig_PublishMode, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import {
  Deployment_State,
  StackDependency_Condition as Condition,
  StackService,
  StackSpec,
} from "../../../../../../proto/gen/stacks.ts";
import { type NormalizedServiceSpec, normalizeCluster } from "../../../../../../proto/model/objects.ts";
import { isJob } from "../../../../../../proto/model/service/mode.ts";
import { storeReports } from "../../../../../../manager/mechanisms/volumes/reports.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import {
  JOB,
  type SpecOptions,
  VolumeCluster,
  local,
  singleCopy,
  specOf,
} from "../../../../../support/clusters/volume-cluster.ts";

const [SITE, LOGS] = [local("site"), local("logs")];
const HOST_PORT = PortConfig.create({ targetPort: 80, publishedPort: 80, publishMode: PortConfig_PublishMode.HOST });

/** Each service waits for the one before. */
function chain(...specs: readonly NormalizedServiceSpec[]): StackSpec {
  const services = specs.map((spec, index) => {
    const dependsOn = specs
      .slice(0, index)
      .map((other) => ({ service: other.name, condition: isJob(other) ? Condition.COMPLETED : Condition.STARTED }));
    return { ...StackService.create(), dependsOn, spec };
  });
  return { ...StackSpec.create({ name: "shop" }), services };
}

function open(onVolumeUnavailable: VolumePolicy = VolumePolicy.WAIT): StackCluster {
  const cluster = new StackCluster();
  const stored = normalizeCluster(Cluster.fromPartial({ id: "cluster", spec: { onVolumeUnavailable } }));
  cluster.fake.commit((tx) => tx.clusters.create(stored));
  return cluster;
}

function nodesOf(cluster: StackCluster, ...names: readonly string[]): readonly string[] {
  assert.equal(cluster.deployment.state, Deployment_State.COMPLETE);
  const tasks = names.flatMap((name) => cluster.fake.tasksOf(cluster.service(name).id));
  return [...new Set(tasks.map(({ nodeId }) => nodeId))].sort();
}

for (const [name, policy] of Object.entries({ wait: VolumePolicy.WAIT, empty: VolumePolicy.EMPTY })) {
  test(`a setup job writes to the copy that the services use, with policy ${name}`, async () => {
    const cluster = open(policy);
    const stack = chain(specOf("configure", [SITE], JOB), specOf("web", [SITE]));
    await cluster.deploy({ ...stack, services: [...stack.services, ...chain(specOf("worker", [SITE])).services] });
    assert.equal(nodesOf(cluster, "configure", "web", "worker").length, 1);
  });

  test(`a repeated job finds its copy before its node reports the files, with policy ${name}`, () => {
    const cluster = new VolumeCluster(policy);
    cluster.createService("job", specOf("job", [SITE], JOB));
    cluster.settle();
    const nodeId = cluster.tasksOf("job")[0]?.nodeId ?? "";
    cluster.nowMs += 1_000;
    cluster.addCopy("site", nodeId, { hasData: false });
    cluster.start("busy", [], { constraints: [`node.id==${nodeId}`] });
    cluster.forceUpdate("job");
    cluster.settle();
    assert.deepEqual(
      cluster.tasksOf("job").map((task) => task.nodeId),
      [nodeId],
    );
  });

  test(`every run of a scheduled job finds its data on a busy node, with policy ${name}`, () => {
    const schedule = CronSchedule.create({ expression: "@yearly" });
    const mode = { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1, schedule } } as const;
    for (const mount of [SITE, singleCopy("site")]) {
      const cluster = new VolumeCluster(policy);
      cluster.createService("job", specOf("job", [mount], { mode }));
      cluster.settle();
      const runs = new Map<string, string>();
      for (let run = 0; run < 4; run += 1) {
        cluster.nowMs = Date.UTC(new Date(cluster.nowMs).getUTCFullYear() + 1, 0);
        cluster.settle();
        for (const { id, nodeId } of cluster.tasksOf("job")) runs.set(id, nodeId);
        cluster.start(`busy${run}`, [], { constraints: [`node.id==${[...runs.values()][0]}`] });
      }
      assert.deepEqual([runs.size, new Set(runs.values()).size], [4, 1]);
    }
  });

  test(`a service outside a stack finds what a job wrote, with policy ${name}`, () => {
    const cluster = new VolumeCluster(policy);
    cluster.createService("job", specOf("job", [SITE], JOB));
    cluster.settle();
    const nodeId = cluster.tasksOf("job")[0]?.nodeId;
    cluster.start("busy", [], { constraints: [`node.id==${nodeId}`] });
    assert.equal(cluster.start("web", [SITE]).nodeId, nodeId);
  });

  test(`linked services that an earlier release separated stay on their copies, with policy ${name}`, () => {
    const cluster = new VolumeCluster(policy);
    const ids = ["on-a", "on-b"];
    for (const id of ids) cluster.createService(id, specOf(id, [SITE], { constraints: [`node.id==${id.at(-1)}`] }));
    cluster.settle();
    const before = ids.map((id) => cluster.first(id).id);
    for (const id of ids) cluster.updateService(id, () => specOf(id, [SITE]));
    cluster.settle();
    assert.deepEqual(
      ids.map((id) => cluster.first(id).id),
      before,
    );
    for (const id of ids) cluster.forceUpdate(id);
    cluster.settle();
    for (const id of ids) assert.ok(cluster.first(id).nodeId === id.at(-1) && !before.includes(cluster.first(id).id));
  });
}

const NEEDS = {
  constraint: { constraints: ["node.id==n3"] },
  reservation: { memoryBytes: 5e9 },
  "host port": { endpoint: { mode: 0, ports: [HOST_PORT] } },
};

for (const [what, needs] of Object.entries(NEEDS))
  test(`services go where the ${what} of a later reader of both their volumes allows`, async () => {
    const cluster = open();
    cluster.fake.createService("a", specOf("a", [], { ...needs, replicas: 2, constraints: ["node.id!=n3"] }));
    cluster.fake.createService("b", specOf("b", [], { replicas: 5, constraints: ["node.id==n3"] }));
    cluster.fake.settle();
    const mounts = [SITE, LOGS].map((mount) => ({ ...mount, readOnly: true }));
    await cluster.deploy(chain(specOf("job", [SITE], JOB), specOf("db", [LOGS]), specOf("web", mounts, needs)));
    assert.deepEqual(nodesOf(cluster, "job", "db", "web"), ["n3"]);
  });

test("an unrelated service leaves the room that a later member of a group needs", async () => {
  const cluster = open();
  cluster.fake.createService("a", specOf("a", [], { replicas: 6, constraints: ["node.id!=n1"] }));
  cluster.fake.settle();
  const large = { memoryBytes: 5e9 };
  await cluster.deploy(chain(specOf("job", [SITE], JOB), specOf("other", [], large), specOf("web", [SITE], large)));
  assert.deepEqual(nodesOf(cluster, "job", "web"), ["n1"]);
});

test("constraints may separate copies, but not a single copy", async () => {
  const apart = (mount: typeof SITE): StackSpec =>
    chain(...["n1", "n2"].map((id) => specOf(id, [mount], { constraints: [`node.id==${id}`] })));
  const cluster = open();
  await assert.rejects(cluster.send(apart(singleCopy("site"))), /tasks of n1, n2 on one node, but no node meets/);
  const stack = apart(SITE);
  await cluster.deploy({ ...stack, services: stack.services.map((each) => ({ ...each, dependsOn: [] })) });
  assert.deepEqual(nodesOf(cluster, "n1", "n2"), ["n1", "n2"]);
});

test("replicas gather on the only copy with data, and are rejected if there are several", async () => {
  const cluster = open();
  const report = (nodeId: string, hasData: boolean): unknown =>
    cluster.fake.commit((tx) =>
      storeReports(tx, nodeId, [{ name: "site", removed: false, present: true, hasData, shared: false }]),
    );
  const single = chain(specOf("web", [singleCopy("site")], { replicas: 3 }));
  await cluster.deploy(chain(specOf("web", [SITE], { replicas: 3 })));
  for (const id of ["n1", "n2"]) report(id, true);
  await assert.rejects(cluster.send(single), /volume site has separate copies on host-n1, host-n2/);
  cluster.fake.commit((tx) => tx.volumes.remove("n1.site"));
  await cluster.deploy(single);
  assert.deepEqual(
    cluster.fake.running(cluster.service("web").id).map(({ nodeId }) => nodeId),
    ["n2", "n2", "n2"],
  );
});

test("a service starts where its later follower can run, and an update that omits the links keeps them", async () => {
  const cluster = open();
  const constraints = ["node.id==n3"];
  await cluster.deploy(
    chain(specOf("vpn", []), specOf("app", [singleCopy("site")], { constraints, follows: ["vpn"] })),
  );
  assert.deepEqual(nodesOf(cluster, "vpn", "app"), ["n3"]);
  const { id, meta } = cluster.service("app");
  await cluster.control.updateService({ id, version: meta.version, spec: specOf("app", [SITE]) }, LOCAL);
  const { container, placement } = cluster.service("app").spec.task;
  assert.deepEqual([placement.follows, container.mounts[0]?.volumeSingleCopy], [["vpn"], true]);
});

test("a group that no node can hold is rejected, but its jobs need not run beside it", async () => {
  const cluster = open();
  const mounts = [singleCopy("site")];
  const pair = (needs: SpecOptions): StackSpec => chain(specOf("a", mounts, needs), specOf("b", mounts, needs));
  await assert.rejects(cluster.send(pair(NEEDS.reservation)), /a, b on one node, but no node is large enough/);
  await assert.rejects(cluster.send(pair(NEEDS["host port"])), /two of them use host port 80/);
  await assert.rejects(cluster.send(chain(specOf("a", mounts, { ...NEEDS.reservation, replicas: 2 }))), /large enough/);
  await cluster.deploy(
    chain(specOf("a", mounts, { ...NEEDS.reservation, ...JOB }), specOf("b", mounts, NEEDS.reservation)),
  );
  assert.equal(nodesOf(cluster, "a", "b").length, 1);
});

test("a deploy that links volumes on different nodes is rejected with the move that it needs", async () => {
  const cluster = open();
  const [x, y, z] = [singleCopy("site"), singleCopy("logs"), singleCopy("cache")];
  const [a, b] = [specOf("a", [x], { constraints: ["node.id==n1"] }), specOf("b", [y])];
  await cluster.deploy(chain(a, b));
  for (const stack of [
    chain(a, b, specOf("c", [y, x])),
    chain(specOf("a", [x, z]), specOf("b", [y, z])),
    chain(a, specOf("b", [y], { follows: ["a"] })),
  ])
    await assert.rejects(cluster.send(stack), /first run "tsswarm volume move logs host-n1"/);
});
