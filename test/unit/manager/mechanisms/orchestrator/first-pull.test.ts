// A service whose image could not be looked up keeps the digest that one of its tasks pulls first.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { firstPull, taskStatus } from "../../../../../manager/mechanisms/dispatcher/node-writes.ts";
import { UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { Cluster, ContainerStatus } from "../../../../../proto/gen/objects.ts";
import { ResolveImageResponse } from "../../../../../proto/gen/local.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { type NormalizedTask, normalizeCluster } from "../../../../../proto/model/objects.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { UpdateCluster } from "../../../../support/clusters/update-cluster.ts";

const [ONE = "", TWO = ""] = ["ab", "cd"].map((hex) => `sha256:${hex.repeat(32)}`);

function open(): UpdateCluster {
  const cluster = new UpdateCluster();
  cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel: LEVEL }))));
  return cluster;
}

/** Every lookup fails. */
async function run(cluster: UpdateCluster, line: string, input = ""): Promise<void> {
  const resolveImage = () => Promise.resolve(ResolveImageResponse.create({ pinsLater: true }));
  const setup = { control: cluster.client, local: { resolveImage }, env: { DOCKER_CONFIG: "/nonexistent" } };
  const { code, err } = await runCommand(line.split(" "), { ...setup, stdin: Readable.from([Buffer.from(input)]) });
  assert.equal(code, 0, err);
  cluster.pass(60);
}

function tasksOf(cluster: UpdateCluster): readonly NormalizedTask[] {
  return cluster.fake.view.services.all().flatMap(({ id }) => cluster.fake.running(id));
}

function digestsOf(cluster: UpdateCluster): readonly (string | undefined)[] {
  return tasksOf(cluster).map(({ spec }) => spec.container.imageDigest);
}

function reportPull(cluster: UpdateCluster, slot: number, pulledDigest: string): void {
  const { id: taskId, nodeId, status } = tasksOf(cluster)[slot - 1] ?? assert.fail("the slot has a task");
  const update = { taskId, status: { ...status, container: ContainerStatus.create({ pulledDigest }) } };
  cluster.fake.commit((tx) => [taskStatus(nodeId, update), firstPull(update)].forEach((write) => write(tx)));
  cluster.pass(60);
}

test("later tasks get the first digest, and only a task that pulled another one is replaced", async () => {
  const cluster = open();
  await run(cluster, "service create -d --name web --replicas 3 good:1");
  const before = cluster.ids();
  reportPull(cluster, 1, ONE);
  reportPull(cluster, 2, ONE);
  await run(cluster, "service scale -d web=4");
  assert.deepEqual([cluster.ids().slice(0, 3), digestsOf(cluster)], [before, [undefined, undefined, undefined, ONE]]);
  reportPull(cluster, 3, TWO);
  assert.deepEqual(digestsOf(cluster), [undefined, undefined, ONE, ONE]);
  const settled = cluster.ids();
  await run(cluster, "service update -d --constraint-add node.id!=none web");
  assert.deepEqual(cluster.ids(), settled);
  await run(cluster, "service update -d --env-add A=1 web");
  assert.deepEqual(digestsOf(cluster), [ONE, ONE, ONE, ONE]);
});

test("the digest applies neither to another image nor with --no-resolve-image", async () => {
  for (const flags of ["--image good:2", "--image good:1 --no-resolve-image --force"]) {
    const cluster = open();
    await run(cluster, "service create -d --name web good:1");
    reportPull(cluster, 1, ONE);
    await run(cluster, "service update -d --force web");
    assert.deepEqual(digestsOf(cluster), [ONE]);
    await run(cluster, `service update -d ${flags} web`);
    assert.deepEqual(digestsOf(cluster), [undefined]);
  }
});

test("a node cannot pin a service that was created with --no-resolve-image", async () => {
  const cluster = open();
  await run(cluster, "service create -d --no-resolve-image --name web good:1");
  reportPull(cluster, 1, ONE);
  await run(cluster, "service scale -d web=2");
  assert.deepEqual([cluster.web.firstPull, digestsOf(cluster)], [undefined, [undefined, undefined]]);
});

test("a stack's service is pinned too, and deploying it again replaces no task", async () => {
  const cluster = open();
  const deploy = (replicas: number): Promise<void> =>
    run(cluster, "stack deploy -d -c - shop", `services: {web: {image: "good:1", deploy: {replicas: ${replicas}}}}`);
  await deploy(1);
  reportPull(cluster, 1, ONE);
  await deploy(2);
  assert.deepEqual(digestsOf(cluster), [undefined, ONE]);
});

test("a failed lookup does not run a job again that was deployed without a pin, as by 0.4.0", async () => {
  const cluster = new StackCluster();
  cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel: LEVEL }))));
  const mode = { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } } as const;
  const deploy = async (pinsLater?: true): Promise<readonly string[]> => {
    const spec = { name: "seed", mode, task: { container: { image: "once:1", pinsLater } } };
    await cluster.deploy(StackSpec.fromPartial({ name: "shop", services: [{ spec }] }));
    return cluster.fake.tasksOf(cluster.service("seed").id).map(({ id }) => id);
  };
  const first = await deploy();
  assert.equal(first.length, 1);
  assert.deepEqual(await deploy(true), first);

  // Docker's API writes each service on its own.
  const { id, meta, spec } = cluster.service("seed");
  const task = { ...spec.task, container: { ...spec.task.container, imageDigest: "", pinsLater: true } };
  const update = UpdateServiceRequest.create({ id, version: meta.version, spec: { ...spec, task } });
  await cluster.control.updateService(update, LOCAL);
  cluster.fake.settle();
  assert.deepEqual(
    cluster.fake.tasksOf(id).map((each) => each.id),
    first,
  );
});
