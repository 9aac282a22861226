// Tests that deploying twelve services ends with all of them new or all of them old, under any failure or leader
// change.

import assert from "node:assert/strict";
import { test } from "node:test";
import { membersOf } from "../../../../../manager/lifecycle/services/ownership/stack-members.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { isJob } from "../../../../../proto/model/service/mode.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { LOCAL, create, refusal } from "../../../../support/clusters/network-control.ts";
import { SHOP, assertRelease, shop } from "../../../../support/fixtures/shop.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const NEWEST = { stack: "shop", requestId: "" };

async function deployed(): Promise<StackCluster> {
  const cluster = new StackCluster();
  assert.equal((await cluster.deploy(shop(1))).state, DeploymentState.COMPLETE);
  return cluster;
}

function assertRuns({ fake }: StackCluster, release: number): void {
  assertRelease(fake.view, release);
  for (const { id, spec } of fake.view.services.all()) {
    const images = fake.running(id).map((task) => task.spec.container.image);
    assert.ok(isJob(spec) ? images.length === 0 : images.length >= 2, `tasks of ${spec.name}`);
    for (const image of images) assert.equal(image, `good:${release}`, spec.name);
  }
}

test("services start once their dependencies run and the migration completes, and independent ones in one commit", async () => {
  const cluster = new StackCluster();
  const { fake } = cluster;
  const stages: string[][] = [];
  fake.store.subscribe(({ events }) => {
    const names = events.flatMap(({ action, kind, object }) =>
      kind === "service" && action === "create" ? [object.spec.name.slice(5)] : [],
    );
    if (names.length > 0) stages.push(names);
    for (const other of names.flatMap((name) => SHOP[name] ?? []))
      assert.equal(cluster.running()[`shop_${other}`]?.length, 2);
    if (names.includes("cache"))
      assert.equal(fake.tasksOf(cluster.service("shop_migrate").id)[0]?.status.state, TaskState.COMPLETE);
  });
  await cluster.deploy(shop(1));
  assert.deepEqual(stages.map(String), [
    "db",
    "migrate",
    "cache,queue,search,agent",
    "api,worker,mail",
    "web,admin,report",
  ]);
  assertRuns(cluster, 1);
});

test("a failure of any one service rolls all of them back, and the old migration does not run", async () => {
  const cluster = await deployed();
  cluster.fake.store.subscribe(({ events }) => {
    for (const { action, kind, object } of events)
      if (kind === "task" && action === "create") assert.notEqual(object.spec.container.image, "job:1");
  });
  for (const [index, name] of Object.keys(SHOP).entries()) {
    const image = ["sick", "crash", "stuck"][index % 3] ?? "";
    const { state, reason } = await cluster.deploy(shop(2, { [name]: image }), { timeoutMs: 60_000 });
    assert.equal(state, DeploymentState.ROLLED_BACK, reason);
    assert.ok(reason.startsWith(`${image === "stuck" ? "not done after 1m0s: " : ""}service shop_${name}: `), reason);
    assertRuns(cluster, 1);
  }
  await cluster.deploy(shop(3));
  assertRuns(cluster, 3);
});

test("a first deploy that fails leaves nothing", async () => {
  for (const images of [{ db: "sick" }, { migrate: "crash" }, { web: "crash" }, { api: "once" }]) {
    const cluster = new StackCluster();
    assert.equal((await cluster.deploy(shop(1, images))).state, DeploymentState.ROLLED_BACK);
    assert.deepEqual(membersOf(cluster.fake.view, "shop"), []);
    cluster.fake.settle();
    assert.equal(cluster.fake.view.fileVersions.count(), 0);
  }
});

test("a leader change after every commit and a node lost halfway do not change the outcome", async () => {
  const cluster = await deployed();
  cluster.fake.afterRun = () => cluster.fake.newLeader();
  assert.equal((await cluster.deploy(shop(2, { report: "sick" }))).state, DeploymentState.ROLLED_BACK);
  assertRuns(cluster, 1);
  await cluster.send(shop(3));
  cluster.until(() => cluster.service("shop_cache").spec.task.container.image === "good:3");
  cluster.fake.setState("n2", NodeStatus_State.DOWN);
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  cluster.fake.setState("n2", NodeStatus_State.READY);
  cluster.fake.settle();
  assertRuns(cluster, 3);
});

test("a node that is lost while its task of a global service is replaced holds up no other", async () => {
  const cluster = await deployed();
  const { fake } = cluster;
  const inWork = (): string | undefined =>
    fake.tasksOf(cluster.service("shop_agent").id).find(({ spec }) => spec.container.image === "good:2")?.nodeId;
  await cluster.send(shop(2));
  cluster.until(() => inWork() !== undefined);
  const lost = inWork() ?? "";
  fake.setState(lost, NodeStatus_State.DOWN);
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  fake.nowMs += 3_600_000;
  fake.setState(lost, NodeStatus_State.READY);
  fake.settle();
  assertRuns(cluster, 2);
  assert.equal(cluster.running()["shop_agent"]?.length, 3);
});

test("redeploying the same stack restarts nothing, and a new password restarts its users and runs the migration", async () => {
  const cluster = await deployed();
  const before = cluster.running();
  const runs = (): number | undefined => cluster.service("shop_migrate").jobStatus?.iteration;
  await cluster.deploy(shop(1));
  assert.deepEqual([cluster.running(), runs()], [before, 1]);
  await cluster.deploy({ ...shop(1), secrets: shop(2).secrets });
  const restarted = Object.entries(cluster.running()).filter(([name, ids]) => String(ids) !== String(before[name]));
  assert.deepEqual([restarted.map(([name]) => name), runs()], [["shop_db", "shop_api", "shop_worker"], 2]);
  await cluster.deploy({ ...shop(1, { web: "better" }), secrets: shop(2).secrets });
  assert.equal(runs(), 3);
});

test("one of two concurrent deploys is rejected, a repeated call starts nothing, and a cancelled one is rolled back", async () => {
  const cluster = await deployed();
  const both = await Promise.allSettled(["a", "b"].map((requestId) => cluster.send(shop(2), { requestId })));
  assert.deepEqual(
    both.map(({ status }) => status),
    ["fulfilled", "rejected"],
  );
  await assert.rejects(cluster.send(shop(3)), refusal("FailedPrecondition", /^stack shop is being deployed by root/));
  await cluster.send(shop(2), { requestId: "a" });
  assert.equal(cluster.deployment.number, 2);
  cluster.until(() => cluster.service("shop_api").spec.task.container.image === "good:2");
  await cluster.control.cancelDeployment(NEWEST, LOCAL);
  assert.equal(cluster.finish().reason, "cancelled by root");
  assertRuns(cluster, 1);
  await assert.rejects(cluster.control.cancelDeployment(NEWEST, LOCAL), /no deploy that can be cancelled/);
});

test("a deploy waits for a service that is scaled meanwhile at its new size, and fails if one is removed", async () => {
  const cluster = await deployed();
  await cluster.send(shop(2));
  cluster.fake.run();
  cluster.fake.scale(cluster.service("shop_db").id, 4);
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
  assert.equal(cluster.running()["shop_db"]?.length, 4);
  await cluster.send(shop(3));
  cluster.until(() => cluster.service("shop_cache").spec.task.container.image === "good:3");
  await cluster.control.removeService({ ref: "shop_cache" }, LOCAL);
  const { state, reason } = cluster.finish();
  assert.equal(state, DeploymentState.FAILED);
  assert.match(reason, /^service shop_cache: it was removed during the deploy\n/);
  assert.equal(cluster.service("shop_db").spec.task.container.image, "good:2");
});

test("a removal ends a deploy and leaves nothing behind, and its record expires after a week", async () => {
  const cluster = await deployed();
  const { fake } = cluster;
  await cluster.send(shop(2));
  assert.equal((await cluster.remove()).state, DeploymentState.COMPLETE);
  assert.deepEqual(membersOf(fake.view, "shop"), []);
  await assert.rejects(cluster.remove(), refusal("NotFound", "nothing found in stack: shop"));
  fake.nowMs += 8 * 86_400_000;
  fake.settle();
  assert.deepEqual(
    [fake.view.deployments.count(), fake.view.deploymentSteps.count(), fake.view.fileVersions.count()],
    [0, 0, 0],
  );
});

test("a network held by a lost node is removed when the node returns, and one that another service uses stays", async () => {
  const cluster = await deployed();
  cluster.fake.setState("n1", NodeStatus_State.DOWN);
  assert.equal((await cluster.remove()).state, DeploymentState.COMPLETE);
  assert.equal(cluster.fake.view.networks.byName("shop_default").length, 1);
  cluster.fake.setState("n1", NodeStatus_State.READY);
  cluster.until(() => membersOf(cluster.fake.view, "shop").length === 0);
  await cluster.deploy(shop(1));
  await create(cluster.control, "guest", { places: [{ target: "shop_default" }] });
  assert.match((await cluster.remove()).reason, /^failed to remove network shop_default: .* in use by service guest$/);
});
