// Which tasks may reach a metadata service: through each front end, and across the upgrade from 0.4.0.

import assert from "node:assert/strict";
import { test } from "node:test";
import { networkRequestOf } from "../../agent/task/request.ts";
import { parseDaemonOptions } from "../../deploy/daemon/settings/options.ts";
import { METADATA_ACCESS } from "../../manager/lifecycle/migrations/metadata-access.ts";
import { migrateState } from "../../manager/lifecycle/migrations/run.ts";
import { Cluster } from "../../proto/gen/objects.ts";
import { LEVEL } from "../../proto/model/levels.ts";
import { normalizeCluster } from "../../proto/model/objects.ts";
import { type FrontEnd, type Requests, ServiceCluster } from "./support/service-front-ends.ts";

const ALLOWED = {
  cli: ["--allow-metadata"],
  api: { TaskTemplate: { ContainerSpec: { Labels: { "tsswarm.allow-metadata": "true" } } } },
  stack: { "x-tsswarm": { allow_metadata: true } },
};

async function open(migratedLevel: number, frontEnd: FrontEnd, requests: Requests = {}): Promise<ServiceCluster> {
  const cluster = await ServiceCluster.start();
  const created = normalizeCluster(Cluster.create({ id: "c1", needsLevel: LEVEL, migratedLevel }));
  cluster.fake.commit((tx) => tx.clusters.create(created));
  cluster.fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, engineVersion: "0.5.0" } }));
  await cluster.create(frontEnd, requests);
  return cluster;
}

function taskOf(cluster: ServiceCluster) {
  if (cluster.fake.view.deployments.all().length > 0) cluster.finish();
  cluster.fake.settle();
  return cluster.fake.wanted(cluster.service("shop_web").id)[0] ?? assert.fail("no task");
}

const accessOf = (cluster: ServiceCluster) => networkRequestOf(taskOf(cluster)).metadata;
const update = (cluster: ServiceCluster, flag: string) => cluster.run(["service", "update", "-d", flag, "shop_web"]);
const isListed = ({ fake }: ServiceCluster) => [...(METADATA_ACCESS.oldBehavior?.(fake.view) ?? [])].length > 0;

test("a new service is blocked unless it opts in, and a Docker client's update keeps that", async () => {
  for (const frontEnd of ["cli", "api", "stack"] as const) {
    assert.equal(accessOf(await open(LEVEL, frontEnd)), "blocked");
    assert.equal(accessOf(await open(LEVEL, frontEnd, ALLOWED)), "allowed");
  }
  const cluster = await open(LEVEL, "cli", ALLOWED);
  await cluster.updateThroughApi({ api: { TaskTemplate: { ContainerSpec: { Env: ["A=1"] } } } });
  assert.deepEqual([cluster.spec.task.container.env, accessOf(cluster)], [["A=1"], "allowed"]);
});

test("a service of 0.4.0 keeps its task and its access until the user decides", async () => {
  const cluster = await open(0, "stack");
  const { id } = taskOf(cluster);
  assert.equal(accessOf(cluster), "inherited");
  await migrateState(cluster.fake.store, [METADATA_ACCESS]);
  await cluster.submitStack({});
  assert.deepEqual([taskOf(cluster).id, isListed(cluster)], [id, true]);
  await cluster.submitStack({ stack: { environment: ["A=1"] } });
  assert.notEqual(taskOf(cluster).id, id);
  assert.equal(accessOf(cluster), "inherited");
  await update(cluster, "--allow-metadata=false");
  assert.deepEqual([accessOf(cluster), isListed(cluster)], ["blocked", false]);
  await update(cluster, "--rollback");
  assert.deepEqual([accessOf(cluster), isListed(cluster)], ["inherited", true]);
  await cluster.submitStack(ALLOWED);
  assert.equal(accessOf(cluster), "allowed");
  await cluster.submitStack({});
  assert.deepEqual([accessOf(cluster), isListed(cluster)], ["blocked", false]);
});

test("a node whose strict checks blocked metadata services grants no inherited access", () => {
  const blocks = (checks: string): boolean => parseDaemonOptions(["--strict", checks]).blocksInheritedMetadata;
  assert.deepEqual(["all", "pids-limit, link-local", "pids-limit"].map(blocks), [true, true, false]);
});
