// Data that a task of 0.4.0 has outside named volumes stays with its slot, also while 0.4.0 may return.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { parseAutoscale } from "../../../../../proto/fields/autoscale.ts";
import { ContainerStatus } from "../../../../../proto/gen/objects.ts";
import { Mount, Mount_Type, NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { LEVEL, VERSION } from "../../../../../proto/model/levels.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { declaredMounts } from "../../../../../proto/model/volume/anonymous.ts";
import { AutoscaleSimulation } from "../../../../support/clusters/autoscale-simulation.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { VolumeCluster } from "../../../../support/clusters/volume-cluster.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

const FILES = { path: "./app.db", stack: "shop", content: "c", privateCopy: true };
const COPY = Mount.create({
  type: Mount_Type.IMAGE,
  source: FILES.path,
  target: "/data",
  image: { subpath: "files", digest: `sha256:${"1".repeat(64)}`, files: FILES },
});
const BIND = Mount.create({ type: Mount_Type.BIND, source: "/srv/db", target: "/data" });

class Upgrading extends VolumeCluster {
  constructor() {
    super();
    // A stored level never falls.
    const cluster = this.view.clusters.get("cluster") ?? assert.fail();
    this.commit((tx) => tx.clusters.remove(cluster.id));
    this.store.attach(this.proposer, {
      rejection: ({ level }) => (level < LEVEL ? undefined : "it can be rolled back"),
    });
    this.commit((tx) => tx.clusters.create({ ...cluster, migratedLevel: undefined, needsLevel: 0 }));
    assert.equal(this.store.needsLevel, LEVEL - 1);
    for (const id of ["a", "b", "c"]) this.setVersion(id, VERSION);
  }

  setVersion(id: string, engineVersion: string): void {
    this.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion } }));
  }

  finish(): void {
    this.store.attach(this.proposer);
    this.commit((tx) => tx.clusters.all().map((each) => tx.clusters.update({ ...each, migratedLevel: LEVEL })));
    this.settle();
  }

  /** The node reports an anonymous volume or a changed copy, possibly with the task's exit. */
  reportData({ id }: NormalizedTask, state: TaskState = TaskState.RUNNING): void {
    const container = ContainerStatus.create({ anonymousVolumes: { paths: ["/data"] } });
    this.commit((tx) => {
      const task = tx.tasks.get(id) ?? assert.fail();
      tx.tasks.update({ ...task, status: { ...task.status, state, container } });
    });
  }

  /** Makes the scheduler prefer any other node. */
  crowd(nodeId: string): void {
    this.start("crowd", [], { replicas: 5, constraints: [`node.id==${nodeId}`] });
  }

  sources(service: string): readonly string[] {
    return this.first(service).spec.container.mounts.map(({ source }) => source);
  }
}

const STOPS: Readonly<Record<string, (cluster: Upgrading, task: NormalizedTask) => void>> = {
  "a crash": (cluster, task) => cluster.report(task, TaskState.FAILED),
  "an update": (cluster) => cluster.forceUpdate("db"),
  "scaling to 0": (cluster) => {
    cluster.scale("db", 0);
    cluster.settle();
    cluster.newLeader();
    cluster.scale("db", 1);
  },
  "a lost node": (cluster, { nodeId }) => {
    cluster.lose(nodeId);
    cluster.settle();
    assert.deepEqual(
      cluster.running("db").filter((task) => task.nodeId !== nodeId),
      [],
    );
    cluster.bringBack(nodeId);
  },
  "a forced drain": (cluster, { nodeId }) => {
    cluster.setAvailability(nodeId, NodeSpec_Availability.DRAIN, { force: true });
    cluster.settle();
    assert.deepEqual(cluster.running("db"), []);
    cluster.setAvailability(nodeId, NodeSpec_Availability.ACTIVE);
  },
  "a drain": (cluster, { nodeId }) => {
    cluster.setAvailability(nodeId, NodeSpec_Availability.DRAIN);
    cluster.settle();
    cluster.setAvailability(nodeId, NodeSpec_Availability.ACTIVE);
  },
};

for (const [kind, mounts, name] of [
  ["an anonymous volume", [], /^db_anon\.data\./],
  ["a changed private copy", [COPY], /^shop_file\.app_x2e_db$/],
  ["a host path", [BIND], /^\/srv\/db$/],
] as const)
  for (const [cause, stop] of Object.entries(STOPS))
    test(`${kind} survives ${cause}`, () => {
      const cluster = new Upgrading();
      const task = cluster.start("db", mounts);
      if (mounts[0] !== BIND) cluster.reportData(task);
      cluster.crowd(task.nodeId);
      assert.equal(cluster.first("db").id, task.id);
      stop(cluster, task);
      cluster.settle();
      assert.equal(cluster.first("db").nodeId, task.nodeId);
      assert.match(cluster.sources("db").join(), name);
      assert.deepEqual(declaredMounts(cluster.service("db").spec.task.container.mounts), mounts);
    });

for (const mounts of [[], [COPY]])
  test(`data gets no name before it has to, nor on a node of 0.4.0: ${mounts.length} private copies`, () => {
    const cluster = new Upgrading();
    const task = cluster.start("db", mounts);
    cluster.reportData(task);
    cluster.updateService("db", (spec) => ({ ...spec, labels: { a: "b" } }));
    cluster.settle();
    assert.deepEqual(cluster.first("db").spec.container.mounts, mounts);
    cluster.setVersion(task.nodeId, "0.4.0");
    cluster.forceUpdate("db");
    cluster.settle();
    assert.deepEqual(cluster.first("db").spec.container.mounts, mounts);
  });

test("scaling down keeps a replica's changed private copy", () => {
  const cluster = new Upgrading();
  cluster.exempt.add("web");
  cluster.start("web", [COPY], { replicas: 2 });
  const [, second = assert.fail()] = cluster.running("web");
  cluster.reportData(second);
  cluster.scale("web", 1);
  cluster.crowd(second.nodeId);
  cluster.scale("web", 2);
  cluster.settle();
  assert.equal(cluster.running("web")[1]?.nodeId, second.nodeId);
});

for (const isFinished of [false, true])
  test(`the autoscaler keeps each replica's changed private copy, ${isFinished ? "after" : "during"} the upgrade`, () => {
    const cluster = new Upgrading();
    if (isFinished) cluster.finish();
    cluster.exempt.add("web");
    const autoscale = parseAutoscale("min=1,max=2,requests=100", "the policy");
    cluster.start("web", [COPY], { replicas: 2, autoscale });
    const nodesOf = (): readonly string[] => cluster.running("web").map(({ nodeId }) => nodeId);
    const before = nodesOf();
    for (const task of cluster.running("web")) cluster.reportData(task);
    const simulation = new AutoscaleSimulation(cluster, "web");
    simulation.run(400, { requests: 10 });
    assert.equal(nodesOf().length, 1);
    cluster.crowd(before.find((id) => !nodesOf().includes(id)) ?? assert.fail());
    simulation.run(30, { requests: 400 });
    assert.deepEqual(nodesOf(), before);
    for (const { spec } of cluster.running("web"))
      assert.match(spec.container.mounts[0]?.source ?? "", /^web_copy\.\w+\.\{\{\.Task\.Slot\}\}$/);
  });

test("scaling up names the first replica's anonymous volume", () => {
  const cluster = new Upgrading();
  cluster.reportData(cluster.start("db", []));
  cluster.settle();
  cluster.scale("db", 2);
  cluster.settle();
  assert.match(cluster.sources("db").join(), /^db_anon\.data\./);
});

test("an unchanged private copy ties its service to no node", () => {
  const cluster = new Upgrading();
  cluster.start("db", [COPY]);
  cluster.exempt.add("db");
  cluster.forceUpdate("db");
  cluster.settle();
  const drained = cluster.first("db").nodeId;
  cluster.setAvailability(drained, NodeSpec_Availability.DRAIN);
  cluster.settle();
  const lost = cluster.first("db").nodeId;
  cluster.lose(lost);
  cluster.settle();
  assert.equal(new Set([drained, lost, cluster.first("db").nodeId]).size, 3);
  assert.deepEqual(cluster.sources("db"), [FILES.path]);
});

test("a private copy that is first changed as its task stops reaches the successor", () => {
  const cluster = new Upgrading();
  const task = cluster.start("db", [COPY]);
  cluster.crowd(task.nodeId);
  cluster.fate = ({ id }) => (id === task.id ? TaskState.RUNNING : undefined);
  cluster.forceUpdate("db");
  while (cluster.run() || cluster.step());
  cluster.reportData(task, TaskState.SHUTDOWN);
  cluster.fate = () => undefined;
  cluster.settle();
  assert.deepEqual([cluster.first("db").nodeId, cluster.sources("db")], [task.nodeId, ["shop_file.app_x2e_db"]]);
});

test("several writers of a file each keep their own copy", () => {
  const cluster = new Upgrading();
  cluster.finish();
  cluster.exempt.add("web");
  cluster.start("web", [COPY], { replicas: 2 });
  for (const name of ["one", "two"]) cluster.start(name, [COPY]);
  const [, second = assert.fail()] = cluster.running("web");
  for (const task of [second, cluster.first("one"), cluster.first("two")]) cluster.reportData(task);
  cluster.settle();
  const names = ["web", "one", "two"].flatMap((name) => cluster.sources(name));
  assert.match(names.join(" "), /^web_copy\.\w+\.\{\{\.Task\.Slot\}\} shop_file\.app_x2e_db two_copy\./);
});

test("a host path without replicas gets its home when the upgrade finishes, and its last task is deleted", () => {
  const cluster = new Upgrading();
  const { nodeId } = cluster.start("db", [BIND]);
  cluster.start("gone", [{ ...BIND, source: "/srv/gone" }]);
  for (const name of ["db", "gone"]) cluster.scale(name, 0);
  cluster.settle();
  cluster.removeService("gone");
  cluster.settle();
  assert.equal(cluster.view.services.get("gone"), undefined);
  cluster.finish();
  assert.deepEqual([cluster.copies(BIND.source), cluster.tasksOf("db")], [[`${nodeId}: db`], []]);
});

test("a removal that would forget where a host path's data is needs a confirmation until the upgrade finishes", async () => {
  const cluster = new Upgrading();
  const control = createControl({
    ...leaderDefaults(),
    store: cluster.store,
    clock: systemClock,
    random: seededRandom(1),
    members: () => [],
    rotateTokens: (rootCa) => rootCa,
  });
  const remove = (ref: string) => control.removeService({ ref }, LOCAL);
  cluster.start("db", [BIND], { labels: { [STACK_LABEL]: "shop" } });
  const rejection = /service db.* \/srv\/db .*finish the upgrade first/;
  await assert.rejects(remove("db"), rejection);
  await assert.rejects(control.removeStack({ stack: "shop", requestId: "" }, LOCAL), rejection);
  const services = [{ spec: { name: "web", task: { container: { image: "web:1" } } } }];
  const pruning = stackMessages(StackSpec.fromPartial({ name: "shop", services }), { prune: true, dryRun: true });
  assert.match((await collectPages(control.deployStack(pruning, LOCAL))).dataChanges ?? "", rejection);
  cluster.start("pinned", [{ ...BIND, source: "/srv/pinned" }], { constraints: ["node.id==a"] });
  cluster.start("reader", [{ ...BIND, source: "/srv/read", readOnly: true }]);
  for (const name of ["pinned", "reader"]) await remove(name);
  cluster.finish();
  await remove("db");
});

test("the autoscaler removes no replica while one has a private copy on a node of 0.4.0", () => {
  const cluster = new Upgrading();
  cluster.exempt.add("web");
  cluster.start("web", [COPY], { replicas: 2, autoscale: parseAutoscale("min=1,max=2,requests=100", "the policy") });
  const [, { nodeId } = assert.fail()] = cluster.running("web");
  cluster.setVersion(nodeId, "0.4.0");
  const simulation = new AutoscaleSimulation(cluster, "web");
  simulation.run(400, { requests: 10 });
  assert.equal(cluster.running("web").length, 2);
  cluster.setVersion(nodeId, VERSION);
  simulation.run(30, { requests: 10 });
  assert.equal(cluster.running("web").length, 1);
});

for (const options of [{}, { mode: { $case: "global", value: {} } }] as const)
  test(`a private copy stays on a node of 0.4.0 that no longer meets the constraints: ${JSON.stringify(options)}`, () => {
    const cluster = new Upgrading();
    cluster.exempt.add("web");
    const { id, nodeId } = cluster.start("web", [COPY], { ...options, constraints: ["node.hostname!=renamed"] });
    const runs = (): boolean => cluster.running("web").some((task) => task.id === id);
    cluster.setVersion(nodeId, "0.4.0");
    cluster.changeNode(nodeId, (node) => ({ ...node, description: { ...node.description, hostname: "renamed" } }));
    cluster.settle();
    assert.ok(runs());
    cluster.setVersion(nodeId, VERSION);
    cluster.settle();
    assert.ok(!runs());
  });
