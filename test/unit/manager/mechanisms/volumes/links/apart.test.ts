// Services that mount one volume get one copy of it, or the change is rejected until a mount asks for separate ones.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../../../../../proto/gen/objects.ts";
import { type Mount, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { type NormalizedServiceSpec, normalizeCluster } from "../../../../../../proto/model/objects.ts";
import { LOCAL, refusal } from "../../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const APART = refusal("FailedPrecondition", /would mount volume site on different nodes.*per.node/);

function service(name: string, nodeId: string, mount: Partial<Mount> = {}, args = [name]): NormalizedServiceSpec {
  const spec = specOf(name, [local("site", mount)], { constraints: nodeId === "" ? [] : [`node.id==${nodeId}`] });
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, args } } };
}

function stack(...specs: readonly NormalizedServiceSpec[]): StackSpec {
  return { ...StackSpec.create({ name: "shop" }), services: specs.map((spec) => ({ ...StackService.create(), spec })) };
}

function open(): StackCluster {
  const cluster = new StackCluster();
  const stored = Cluster.fromPartial({ id: "cluster", spec: { onVolumeUnavailable: VolumePolicy.WAIT } });
  cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(stored)));
  return cluster;
}

function nodesOf(cluster: StackCluster, ...names: readonly string[]): readonly string[] {
  cluster.fake.settle();
  return names.flatMap((name) => cluster.fake.running(cluster.service(name).id).map(({ nodeId }) => nodeId));
}

test("a deploy, a create and an update that would separate two services are rejected", async () => {
  const cluster = open();
  const { control } = cluster;
  const [php, nginx] = [service("php", "n1"), service("nginx", "n2", { readOnly: true })];
  for (const dryRun of [true, false]) await assert.rejects(cluster.send(stack(php, nginx), { dryRun }), APART);
  await control.createService({ spec: php }, LOCAL);
  await assert.rejects(control.createService({ spec: nginx }, LOCAL), APART);
  await control.createService({ spec: service("nginx", "") }, LOCAL);
  const { id, meta } = cluster.service("nginx");
  await assert.rejects(control.updateService({ id, version: meta.version, spec: nginx }, LOCAL), APART);
  assert.deepEqual(nodesOf(cluster, "php", "nginx"), ["n1", "n1"]);
});

test("services that can meet share one copy without any option, and may change their constraints together", async () => {
  const cluster = open();
  const stopped = (nodeId: string): StackSpec =>
    stack(...["php", "cron"].map((name) => ({ ...service(name, nodeId), mode: specOf("", [], { replicas: 0 }).mode })));
  for (const nodeId of ["n1", "n2"]) await cluster.deploy(stopped(nodeId));
  await cluster.deploy(stack(service("php", "n2"), service("cron", "")));
  assert.deepEqual(nodesOf(cluster, "php", "cron"), ["n2", "n2"]);
});

test("with per-node on either mount, a later service gets its own copy instead of waiting for the other's", async () => {
  for (const [first, second] of [
    [{}, { volumePerNode: true }],
    [{ volumePerNode: true }, {}],
  ]) {
    const cluster = open();
    await cluster.deploy(stack(service("php", "n1", first)));
    await cluster.deploy(stack(service("php", "n1", first), service("cron", "n2", second)));
    assert.deepEqual(nodesOf(cluster, "php", "cron"), ["n1", "n2"]);
  }
});

test("instances of one program may each have their own copy, but not one that only reads", async () => {
  const member = (id: string, mount: Partial<Mount> = {}): NormalizedServiceSpec =>
    service(id, id, mount, ["etcd", "--name", id]);
  const cluster = open();
  await assert.rejects(cluster.send(stack(member("n1"), member("n2", { readOnly: true }))), APART);
  await cluster.deploy(stack(member("n1"), member("n2")));
  assert.deepEqual(nodesOf(cluster, "n1", "n2"), ["n1", "n2"]);
});

test("services that are apart already, as after a migration, can be updated", async () => {
  const { control } = open();
  await control.createService({ spec: service("php", "n1") }, LOCAL);
  const { service: cron } = await control.createService({ spec: service("cron", "n2"), halted: true }, LOCAL);
  const request = { id: cron?.id ?? "", version: cron?.meta?.version ?? 0, spec: service("cron", "n2", {}, ["new"]) };
  assert.match((await control.updateService(request, LOCAL)).warnings.join(), /each has its own copy/);
});
