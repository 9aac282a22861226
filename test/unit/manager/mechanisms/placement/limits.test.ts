// Tests that tasks run only where their limits are enforced, except those of services that 0.4.0 ran without them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { OPTIONAL_LIMITS } from "../../../../../manager/lifecycle/migrations/optional-limits.ts";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { filtersFor } from "../../../../../manager/mechanisms/placement/filters.ts";
import { requiredLimits } from "../../../../../manager/mechanisms/placement/limits.ts";
import { NodeLoad } from "../../../../../manager/mechanisms/placement/node-load.ts";
import { placementRequestOf } from "../../../../../manager/mechanisms/placement/request.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { OneOff, Resources } from "../../../../../proto/gen/specs.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { type NormalizedServiceSpec, normalizeCluster } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { web } from "../../../../support/clusters/network-control.ts";

const MEMORY = { memoryBytes: 2 ** 26 };

/** Each node has its missing limits, or undefined if it runs 0.4.0. */
function open(nodes: Readonly<Record<string, readonly string[] | undefined>>, migratedLevel = LEVEL): FakeCluster {
  const cluster = new FakeCluster();
  cluster.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel }))));
  for (const [id, missing] of Object.entries(nodes)) {
    cluster.addNode(id);
    report(cluster, id, missing);
  }
  return cluster;
}

function report(cluster: FakeCluster, id: string, missing: readonly string[] | undefined): void {
  const limitSupport = missing && { missing };
  cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, limitSupport } }));
}

function limited(name: string, limits: Partial<Resources>): NormalizedServiceSpec {
  const spec = web(name, {});
  return { ...spec, task: { ...spec.task, limits: Resources.create(limits) } };
}

function nodesOf(cluster: FakeCluster, service = "web"): string {
  cluster.settle();
  return [...new Set(cluster.running(service).map(({ nodeId }) => nodeId))].sort().join();
}

test("tasks avoid only the nodes that lack one of their own limits", () => {
  for (const [limits, missing, expected] of [
    [MEMORY, "memory", "b,old"],
    [{ ...MEMORY, memorySwapBytes: 2 ** 26 }, "swap", "b,old"],
    [{ nanoCpus: 1e9 }, "cpu", "b,old"],
    [{ pids: 9 }, "pids", "b,old"],
    [MEMORY, "swap", "a,b,old"],
    [{ ...MEMORY, memorySwapBytes: -1 }, "swap", "a,b,old"],
    [{ pids: 9 }, "memory", "a,b,old"],
  ] as const) {
    const cluster = open({ a: [missing], b: [], old: undefined });
    cluster.createService("web", limited("web", limits));
    assert.equal(nodesOf(cluster), expected, missing);
  }
});

test("a task waits until a node can enforce its limit, and the explanation has the fix", () => {
  const cluster = open({ pi: ["memory"] });
  cluster.createService("web", limited("web", MEMORY));
  assert.equal(nodesOf(cluster), "");
  const [[task], node] = [cluster.wanted("web"), cluster.view.nodes.get("pi")];
  assert.ok(task && node);
  assert.equal(task.status.error, "no suitable node (resource limits not enforced on 1 node)");
  const [found] = filtersFor(placementRequestOf(cluster.view, task)).flatMap((each) =>
    each.refusals(new NodeLoad(node, [])),
  );
  assert.match(found?.message ?? "", /cannot enforce the memory limit/);
  assert.match(found?.remedy ?? "", /add cgroup_enable=memory to the kernel command line of host-pi .*cmdline.txt/);
  report(cluster, "pi", []);
  assert.equal(nodesOf(cluster), "pi");
});

test("a service from before the upgrade keeps its tasks and can replace them, until its limit changes", async () => {
  for (const atMigration of [["memory"], undefined]) {
    const cluster = open({ pi: atMigration }, 0);
    cluster.createService("web", limited("web", MEMORY));
    cluster.createService("idle", limited("idle", MEMORY));
    cluster.scale("idle", 0);
    assert.equal(nodesOf(cluster), "pi");
    const before = cluster.running("web");
    await migrateState(cluster.store);
    report(cluster, "pi", ["memory"]);
    cluster.newLeader();
    cluster.settle();
    assert.deepEqual(cluster.running("web"), before);
    const listed = [...(OPTIONAL_LIMITS.oldBehavior?.(cluster.view) ?? [])];
    assert.deepEqual(
      listed.map(({ id }) => id),
      ["limit-not-enforced/web"],
    );

    for (const task of before) cluster.report(task, TaskState.FAILED);
    cluster.scale("idle", 1);
    cluster.createService("new", limited("new", MEMORY));
    assert.deepEqual(
      ["web", "idle", "new"].map((name) => nodesOf(cluster, name)),
      ["pi", "pi", ""],
    );

    const [task] = before;
    assert.ok(task);
    const oneOff = OneOff.create({ serviceId: "web" });
    assert.deepEqual(requiredLimits(cluster.view, { ...task, serviceId: "run", spec: { ...task.spec, oneOff } }), []);
    const { task: changed } = limited("web", { memoryBytes: 2 ** 27 });
    assert.deepEqual(requiredLimits(cluster.view, { ...task, spec: changed }), ["memory"]);
  }
});

test("a service that runs only on able nodes gets no exception", async () => {
  const cluster = open({ a: [] }, 0);
  cluster.createService("web", limited("web", MEMORY));
  assert.equal(nodesOf(cluster), "a");
  cluster.addNode("pi");
  report(cluster, "pi", ["memory"]);
  await migrateState(cluster.store);
  cluster.scale("web", 6);
  assert.equal(nodesOf(cluster), "a");
});
