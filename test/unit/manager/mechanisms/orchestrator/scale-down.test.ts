// Tests which tasks of a routed service a scale-down removes, and when.

import assert from "node:assert/strict";
import { test } from "node:test";
import { serviceProgress } from "../../../../../deploy/client/operations/service/progress/convergence.ts";
import { OpenRequests } from "../../../../../manager/mechanisms/orchestrator/open-requests.ts";
import { TrafficSample } from "../../../../../proto/gen/routes.ts";
import { Mount_Type } from "../../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { mounting, routed } from "../../../../support/clusters/canary-cluster.ts";
import { type Change, UpdateCluster, image, placed, replicas } from "../../../../support/clusters/update-cluster.ts";

const ROUTERS = ["r1", "r2"];

/** The last of its three nodes is in a zone of its own. */
class Cluster extends UpdateCluster {
  static async with(...changes: readonly Change[]): Promise<Cluster> {
    const cluster = new Cluster();
    for (const [index, { id }] of cluster.fake.view.nodes.all().entries())
      cluster.fake.changeNode(id, (node) => ({
        ...node,
        spec: { ...node.spec, labels: { zone: index < 2 ? "a" : "b" } },
      }));
    cluster.elect();
    await cluster.create(routed, ...changes);
    return cluster;
  }

  elect(): void {
    this.fake.openRequests = new OpenRequests(() => ROUTERS);
    this.fake.newLeader();
    this.fake.run();
  }

  async scale(count: number, ...changes: readonly Change[]): Promise<void> {
    await this.update([replicas(count), ...changes]);
    this.fake.run();
  }

  report(busySlots: readonly number[], routers: readonly string[] = ROUTERS): void {
    const busy = this.tasks().filter(({ slot }) => busySlots.includes(slot));
    const traffic = busy.map(({ id }) => TrafficSample.create({ taskId: id, open: 1 }));
    for (const id of routers) this.fake.openRequests?.record(id, { intervalMs: 1_000, traffic });
    this.fake.run();
  }

  tasks(): readonly NormalizedTask[] {
    return this.fake.wanted(this.web.id);
  }

  slots(): readonly number[] {
    return [...new Set(this.tasks().map(({ slot }) => slot))].sort((a, b) => a - b);
  }
}

test("a scale-down and its command wait for every router's next report, also under a new leader", async () => {
  const cluster = await Cluster.with();
  const outcome = (): string => serviceProgress(cluster.web, cluster.tasks(), 0).outcome.kind;
  cluster.report([1]);
  await cluster.scale(2);
  cluster.elect();
  cluster.report([2], ["r1"]);
  assert.deepEqual([cluster.slots(), outcome()], [[1, 2, 3], "waiting"]);
  cluster.report([3], ["r2"]);
  assert.deepEqual([cluster.slots(), outcome()], [[2, 3], "converged"]);
  await cluster.scale(1);
  cluster.report([3]);
  assert.deepEqual(cluster.slots(), [3]);
});

test("a silent router delays a scale-down by five seconds, and a former router does not count", async () => {
  const cluster = await Cluster.with();
  await cluster.scale(1);
  cluster.report([3], ["r1"]);
  cluster.report([2], ["former"]);
  cluster.pass(5);
  assert.deepEqual(cluster.slots(), [3]);
});

test("an update and a stop do not wait", async () => {
  const cluster = await Cluster.with();
  cluster.report([2, 3]);
  await cluster.scale(2, image("good:2"));
  assert.deepEqual(cluster.slots(), [2, 3]);
  cluster.pass(60);
  await cluster.scale(0);
  assert.deepEqual(cluster.slots(), []);
});

test("for any busy tasks, every node keeps one task, and a busy one if it has any", async () => {
  const cluster = await Cluster.with();
  for (let mask = 0; mask < 64; mask += 1) {
    await cluster.scale(6);
    cluster.pass(10);
    const busy = cluster.tasks().filter((_, index) => (mask >> index) % 2 === 1);
    await cluster.scale(3);
    cluster.report(busy.map(({ slot }) => slot));
    const kept = new Map(cluster.tasks().map(({ id, nodeId }) => [nodeId, id]));
    assert.deepEqual([kept.size, cluster.tasks().length], [3, 3]);
    for (const { nodeId } of busy) assert.ok(busy.some(({ id }) => id === kept.get(nodeId)));
    cluster.pass(10);
  }
});

test("the only task of a zone stays although it is idle", async () => {
  const cluster = await Cluster.with(placed({ maxReplicas: 1, preferences: [{ spread: "node.labels.zone" }] }));
  const zoneOf = ({ nodeId }: NormalizedTask): string => cluster.fake.view.nodes.get(nodeId)?.spec.labels["zone"] ?? "";
  await cluster.scale(2);
  cluster.report(cluster.tasks().flatMap((task) => (zoneOf(task) === "a" ? task.slot : [])));
  assert.deepEqual(cluster.tasks().map(zoneOf).sort(), ["a", "b"]);
});

test("slots with their own volumes are removed from the highest down, however busy they are", async () => {
  const cluster = await Cluster.with(mounting({ source: "data-{{.Task.Slot}}" }));
  cluster.report([3]);
  await cluster.scale(2);
  assert.deepEqual(cluster.slots(), [1, 2]);
});

test("traffic does not decide which node's data is kept", async () => {
  for (const mount of [{ source: "uploads" }, { source: "/srv/uploads", type: Mount_Type.BIND }]) {
    const cluster = await Cluster.with(mounting(mount));
    await cluster.scale(2);
    cluster.report([2, 3]);
    assert.deepEqual(cluster.slots(), [1, 2]);
  }
});

test("idle tasks go first if all share one node's volume", async () => {
  const cluster = await Cluster.with(mounting({ source: "uploads" }), placed({ constraints: ["node.labels.zone==b"] }));
  await cluster.scale(2);
  cluster.report([2, 3]);
  assert.deepEqual(cluster.slots(), [2, 3]);
});

test("a service without routes loses its highest slot at once, whatever its placement preferences", async () => {
  const spread = placed({ maxReplicas: 1, preferences: [{ spread: "node.labels.zone" }] });
  const cluster = await Cluster.with(spread, (spec) => ({ ...spec, routes: undefined }));
  for (const { nodeId, slot } of cluster.tasks())
    cluster.fake.changeNode(nodeId, (node) => ({
      ...node,
      spec: { ...node.spec, labels: { zone: slot < 3 ? "a" : "b" } },
    }));
  await cluster.scale(2);
  assert.deepEqual(cluster.slots(), [1, 2]);
});
