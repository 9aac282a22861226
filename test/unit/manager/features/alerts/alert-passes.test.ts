// Tests which alerts the leader's passes raise: one per episode and one at its end, without storms or alerts for
// requested changes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LEFT_MESSAGE } from "../../../../../proto/model/monitoring/conditions.ts";
import { SteerUpdateRequest_Action, UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { NodeStatus_State, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { UpdateConfig, UpdateConfig_FailureAction } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { addCluster, webSpec } from "../../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { shop } from "../../../../support/fixtures/shop.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { type Body, hookAt } from "../../../../support/fixtures/webhooks.ts";

const { DOWN, READY, UNKNOWN } = NodeStatus_State;

async function hooked(...events: string[]): Promise<StackCluster> {
  const cluster = new StackCluster();
  await addCluster(cluster.fake.store);
  await cluster.control.setWebhook({ ...hookAt("a"), events }, LOCAL);
  return cluster;
}

/** Returns the messages sent during the next seconds. */
function bodies(cluster: StackCluster, seconds: number): readonly Body[] {
  const endMs = cluster.fake.nowMs + seconds * 1_000;
  cluster.until(() => cluster.fake.nowMs >= endMs);
  return cluster.fake.commit((tx) =>
    tx.webhookMessages.all().map(({ body, id }) => {
      tx.webhookMessages.remove(id);
      return JSON.parse(body) as Body;
    }),
  );
}

const told = (cluster: StackCluster, seconds: number): readonly string[] =>
  bodies(cluster, seconds).map(({ alerts, event, status }) => `${event} ${status} ${alerts.length}`);

test("a node that flaps across leader changes causes one alert and one resolution", async () => {
  const cluster = await hooked();
  const all: Body[] = [];
  for (const state of [DOWN, READY, DOWN, UNKNOWN, UNKNOWN, DOWN, READY]) {
    cluster.fake.setState("n1", state);
    cluster.fake.run();
    cluster.fake.newLeader();
    all.push(...bodies(cluster, 50));
  }
  assert.equal(all.length, 1);
  const [end, ...more] = bodies(cluster, 100);
  assert.deepEqual([end?.status, end?.alerts, more], ["resolved", all[0]?.alerts, []]);
  assert.equal(cluster.fake.view.alerts.count(), 0);
});

test("100 nodes going down within ten seconds cause three messages to each of ten webhooks", async () => {
  const cluster = await hooked();
  for (const host of "bcdefghij") await cluster.control.setWebhook(hookAt(host), LOCAL);
  await assert.rejects(cluster.control.setWebhook(hookAt("k"), LOCAL), /has 10 webhooks/);
  const all: Body[] = [];
  for (let number = 1; number <= 100; number += 1) {
    cluster.fake.addNode(`w${number}`);
    cluster.fake.setState(`w${number}`, DOWN);
    if (number % 10 === 0) all.push(...bodies(cluster, 1));
  }
  all.push(...bodies(cluster, 100));
  assert.equal(all.length, 30);
  assert.equal(new Set(all.flatMap(({ alerts }) => alerts.map(({ id }) => id))).size, 100);
  assert.match(all[10]?.text ?? "", /^(.*is down\n){10}and 40 more$/);
});

test("alerts are stored only while a webhook exists, and a node that left raises none", async () => {
  const cluster = new StackCluster();
  const { control, fake } = cluster;
  fake.changeNode("n1", (node) => ({
    ...node,
    status: { ...node.status, state: DOWN, message: LEFT_MESSAGE, why: because("node-left") },
  }));
  fake.setState("n2", DOWN);
  for (let round = 0; round < 2; round += 1) {
    assert.deepEqual([told(cluster, 40), fake.view.alerts.count()], [[], 0]);
    await control.setWebhook(hookAt("a"), LOCAL);
    assert.deepEqual(told(cluster, 5), ["node-down firing 1"]);
    await control.removeWebhook({ ref: "https://a.example" }, LOCAL);
  }
});

test("a webhook gets only the alerts that it selected, with names escaped", async () => {
  const cluster = await hooked("disk");
  const full = { hostname: "`<!here>&@all", diskNearlyFull: true };
  cluster.fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, ...full } }));
  cluster.fake.setState("n2", DOWN);
  assert.deepEqual(
    bodies(cluster, 5).map(({ text }) => text),
    ["[FIRING] node `'&lt;!here&gt;&amp;@all` is nearly out of disk space"],
  );
});

test("tasks that fail immediately are a crash loop until their service is removed", async () => {
  const cluster = await hooked();
  cluster.fake.createService("s", webSpec({ image: "crash:1" }));
  assert.deepEqual(told(cluster, 900), ["crash-loop firing 1"]);
  cluster.fake.removeService("s");
  assert.deepEqual(told(cluster, 70), ["crash-loop resolved 1"]);
});

test("three failures in ten minutes are a crash loop until tasks stay up, and rarer failures are not", async () => {
  const cluster = await hooked();
  const { fake } = cluster;
  fake.createService("s", webSpec());
  for (const seconds of [10, 400, 400, 400, 60]) {
    assert.deepEqual(told(cluster, seconds), []);
    for (const task of fake.running("s")) fake.report(task, TaskState.FAILED, "out of memory");
  }
  assert.deepEqual(
    bodies(cluster, 300).map(({ text }) => text),
    ["[FIRING] service `web` is in a crash loop: `out of memory`"],
  );
  assert.deepEqual(told(cluster, 120), ["crash-loop resolved 1"]);
});

test("containers that are lost with their hosts are no crash loop", async () => {
  const cluster = await hooked();
  const { fake } = cluster;
  fake.createService("s", webSpec());
  for (let outage = 0; outage < 4; outage += 1) {
    assert.deepEqual(told(cluster, 120), []);
    for (const task of fake.running("s")) {
      const status = { ...task.status, state: TaskState.FAILED, error: "lost", why: because("container-lost") };
      fake.commit((tx) => tx.tasks.update({ ...task, status, endedAtMs: fake.nowMs }));
    }
  }
  assert.deepEqual(told(cluster, 120), []);
});

for (const [delayMs, wanted] of [
  [5_000, ["[FIRING] service `web` is in a crash loop: `it exits with code 0 right after starting`"]],
  [60_000, []],
] as const)
  test(`a program that exits with 0 at once, every ${delayMs} ms, raises ${wanted.length} alerts`, async () => {
    const cluster = await hooked();
    const spec = webSpec({ image: "once:1" });
    cluster.fake.createService("s", { ...spec, task: { ...spec.task, restart: { ...spec.task.restart, delayMs } } });
    assert.deepEqual(
      bodies(cluster, (5 * delayMs) / 1_000).map(({ text }) => text),
      wanted,
    );
  });

test("a manual pause neither raises nor resolves an alert, and a manual rollback resolves it", async () => {
  const cluster = await hooked("update-failed");
  const { control, fake } = cluster;
  const steer = (action: keyof typeof SteerUpdateRequest_Action): Promise<unknown> =>
    control.steerUpdate({ ref: "s", action: SteerUpdateRequest_Action[action] }, LOCAL);
  fake.createService("s", webSpec());
  fake.settle();
  fake.updateService("s", () => webSpec({ image: "sick:2" }));
  fake.run();
  await steer("PAUSE");
  assert.deepEqual(told(cluster, 40), []);
  await steer("RESUME");
  assert.deepEqual(told(cluster, 100), ["update-failed firing 1"]);
  await steer("RESUME");
  await steer("PAUSE");
  assert.deepEqual(told(cluster, 100), []);
  const { version } = fake.service("s").meta;
  await control.updateService(UpdateServiceRequest.create({ id: "s", version, rollbackTo: 0 }), LOCAL);
  assert.deepEqual(told(cluster, 200), ["update-failed resolved 1"]);
});

for (const action of ["PAUSE", "ROLLBACK"] as const)
  test(`each update that ends in a ${action.toLowerCase()} alerts, however soon it is fixed, and a canary does not`, async () => {
    const cluster = await hooked("update-failed");
    const { fake } = cluster;
    const update = UpdateConfig.create({ failureAction: UpdateConfig_FailureAction[action] });
    const change = (image: string, canary = 0): void =>
      fake.updateService("s", () => ({ ...webSpec({ image }), update }), canary);
    fake.createService("s", webSpec());
    fake.settle();
    change("web:2", 1);
    assert.deepEqual(told(cluster, 40), []);
    assert.equal(fake.service("s").updateStatus?.state, UpdateStatus_State.PAUSED);
    change("sick:3");
    assert.deepEqual(told(cluster, 200), ["update-failed firing 1"]);
    change("sick:4");
    cluster.until(() => fake.service("s").updateStatus?.reason !== "");
    change("web:5");
    assert.deepEqual(told(cluster, 200), ["update-failed firing 1", "update-failed resolved 1"]);
  });

test("a failed stack deploy alerts until one succeeds, and a cancelled one does not", async () => {
  const cluster = await hooked("update-failed");
  await cluster.send(shop(1));
  await cluster.control.cancelDeployment({ stack: "shop", requestId: "" }, LOCAL);
  assert.deepEqual(told(cluster, 30), []);
  await cluster.deploy(shop(1, { db: "sick" }));
  assert.match(
    bodies(cluster, 100)
      .map(({ text }) => text)
      .join("\n"),
    /^\[FIRING\] stack `shop` failed to update: `.*shop_db.*`$/,
  );
  await cluster.deploy(shop(2));
  assert.deepEqual(told(cluster, 70), ["update-failed resolved 1"]);
});
