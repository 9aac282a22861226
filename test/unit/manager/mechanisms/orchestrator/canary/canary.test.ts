// Tests traffic canaries from the request to the verdict, with the real control API and passes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createFile, setFile } from "../../../../../../manager/lifecycle/secrets/write.ts";
import { updateTransition } from "../../../../../../manager/features/events/update-event.ts";
import { httpEndpoint, routeEntries } from "../../../../../../manager/mechanisms/routing/entries.ts";
import { progressText } from "../../../../../../manager/control/view/text.ts";
import { seededRandom } from "../../../../../../proto/base/random.ts";
import { SteerUpdateRequest_Action as Action } from "../../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { UpdateStatus_State as State } from "../../../../../../proto/gen/objects.ts";
import { FileReference, FileSpec } from "../../../../../../proto/gen/specs.ts";
import { updateFailed } from "../../../../../../proto/model/monitoring/conditions.ts";
import { canaryShare } from "../../../../../../proto/model/routes/canary.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { CanaryCluster, mounting, routed } from "../../../../../support/clusters/canary-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { route } from "../../../../../support/clusters/routing-cluster.ts";
import { type Change, image, replicas, withTask } from "../../../../../support/clusters/update-cluster.ts";

async function running(...changes: readonly Change[]): Promise<CanaryCluster> {
  const cluster = new CanaryCluster();
  await cluster.create(routed, replicas(2), ...changes);
  return cluster;
}

async function why(cluster: CanaryCluster): Promise<string> {
  return (await cluster.client.why({ ref: "web" }, LOCAL)).reason;
}

function rollBack({ client, web }: CanaryCluster): Promise<unknown> {
  return client.updateService({ id: web.id, version: web.meta.version, spec: undefined, rollbackTo: 0 }, LOCAL);
}

test("a good release runs beside a single replica, is promoted, and never leaves the service without a task", async () => {
  const cluster = await running(replicas(1));
  const events: string[] = [];
  cluster.fake.store.subscribe((commit) => {
    for (const event of commit.events) if (event.kind === "service") events.push(updateTransition(event)?.action ?? "");
  });
  cluster.fake.afterRun = () => assert.notEqual(cluster.slots(), "");
  await cluster.canary("good:2");
  cluster.serve(58);
  assert.equal(cluster.slots(), "1=good:1 2=good:2");
  assert.equal(await why(cluster), "update in progress: its canary gets 10% of requests for 1m0s");
  cluster.serve(12);
  assert.equal(cluster.slots(), "1=good:2");
  assert.equal(cluster.web.updateStatus?.message, "update completed");
  assert.match(await why(cluster), /^the canary was promoted: it failed 0 of 1\d+ requests \(0%\), against 0 of \d+ /);
  assert.deepEqual(events.filter(Boolean), ["started", "promoted", "completed"]);
});

test("errors, slowness and crashes roll back without touching the old tasks, and raise an alert", async () => {
  const reasons = {
    "bad:2": /^update rolled back because its canary failed \d+ of \d+ requests \(20%\), against 0 of \d+ requests/,
    "slow:2": /^update rolled back because its canary took over 250ms for \d+ of \d+ responses \(100%\)/,
    "crash:2": /^update rolled back due to failure or early termination of task/,
  };
  for (const [name, reason] of Object.entries(reasons)) {
    const cluster = await running();
    const ids = cluster.ids();
    await cluster.canary(name);
    cluster.serve(35);
    const { updateStatus: status } = cluster.web;
    assert.equal(status?.state, State.ROLLBACK_COMPLETED);
    assert.match(await why(cluster), reason);
    assert.equal(progressText(status.reason, { why: status.whyStopped }), status.reason, "viewers see the reason");
    assert.equal(typeof updateFailed(cluster.web), "object");
    assert.deepEqual(cluster.ids(), ids);
    assert.equal(cluster.fake.tasksOf(cluster.web.id)[2]?.spec.container.image, name, "its logs remain");
    await cluster.canary("good:2");
    cluster.serve(70);
    assert.equal(cluster.slots(), "1=good:2 2=good:2", "the stopped task does not count against the next canary");
  }
});

test("the next update removes the stopped tasks of a rolled-back canary", async () => {
  const cluster = await running();
  await cluster.canary("bad:2");
  cluster.serve(20);
  await cluster.update([image("bad:2")]);
  cluster.serve(10);
  assert.deepEqual([...new Set(cluster.fake.tasksOf(cluster.web.id).map(({ slot }) => slot))], [1, 2]);
});

test("a canary that crashes after the monitoring period is still rolled back", async () => {
  const cluster = await running();
  await cluster.canary("good:2");
  cluster.serve(30);
  for (const task of cluster.fake.running(cluster.web.id).slice(2)) cluster.fake.report(task, TaskState.FAILED);
  cluster.serve(1);
  assert.equal(cluster.web.updateStatus?.state, State.ROLLBACK_COMPLETED);
});

test("a canary that accepts requests and never responds is rolled back", async () => {
  const cluster = await running();
  await cluster.canary("hung:2");
  cluster.behaviour = ({ spec }) => ({ latencyMs: spec.container.image === "hung:2" ? Infinity : 8 });
  cluster.serve(75);
  assert.equal(cluster.slots(), "1=good:1 2=good:1");
  const { reason = "", whyStopped } = cluster.web.updateStatus ?? {};
  assert.match(reason, /its canary did not respond to \d+ of \d+ requests \(100%\), against 0 of \d+ requests/);
  assert.equal(progressText(reason, { why: whyStopped }), reason, "viewers see the reason");
});

test("a cold start does not count against a release", async () => {
  const cluster = await running();
  await cluster.canary("good:2");
  cluster.behaviour = ({ runningAtMs }) => {
    const ageMs = cluster.fake.nowMs - runningAtMs;
    return { errorRate: ageMs < 4_000 ? 1 : 0, latencyMs: ageMs < 10_000 ? 2_000 : 8 };
  };
  cluster.serve(75);
  assert.equal(cluster.slots(), "1=good:2 2=good:2");
});

test("without traffic the canary pauses and keeps its share, and resuming observes again", async () => {
  const cluster = await running();
  cluster.requestsPerSecond = 0;
  await cluster.canary("good:2");
  cluster.serve(62);
  assert.match(await why(cluster), /paused because its canary had too little traffic: it got 0 requests in 1m0s/);
  assert.equal(canaryShare(cluster.web), 0.1);
  cluster.requestsPerSecond = 200;
  await cluster.client.steerUpdate({ ref: "web", action: Action.RESUME }, LOCAL);
  cluster.serve(58);
  assert.equal(cluster.slots(), "1=good:1 2=good:1 3=good:2");
  cluster.serve(12);
  assert.equal(cluster.slots(), "1=good:2 2=good:2");
});

test("a new leader observes for the full duration, and a clock jump does not shorten it", async () => {
  const cluster = await running();
  await cluster.canary("good:2");
  cluster.serve(55);
  cluster.fake.newLeader();
  cluster.serve(20);
  cluster.fake.nowMs += 3_600_000;
  cluster.serve(30);
  assert.equal(canaryShare(cluster.web), 0.1);
  cluster.serve(20);
  assert.equal(cluster.slots(), "1=good:2 2=good:2");
});

test("the number of canary tasks follows the share and the replicas, and --canary raises it", async () => {
  const cluster = await running(replicas(4));
  const canaries = (): number => cluster.images().split("good:2").length - 1;
  await cluster.canary("good:2", { share: 0.3 });
  cluster.serve(1);
  assert.equal(canaries(), 2);
  await cluster.update([replicas(10)]);
  cluster.serve(1);
  assert.deepEqual([canaries(), cluster.ids().length], [3, 13]);
  await cluster.update([image("good:3")], { canary: 5, trafficCanary: { share: 0.1 } });
  cluster.serve(1);
  assert.equal(cluster.images(), `${"good:1 ".repeat(10)}${"good:3 ".repeat(5)}`.trim());
  assert.equal(cluster.web.updateStatus?.trafficCanary?.durationMs, 300_000);
  await rollBack(cluster);
  cluster.serve(1);
  assert.equal(cluster.images(), "good:1 ".repeat(10).trim(), "a rollback skips the earlier canary");
});

test("with per-slot volumes the canary takes over the highest slot, and its task survives the promotion", async () => {
  const cluster = await running(replicas(3), mounting({ source: "data-{{.Task.Slot}}" }));
  await cluster.canary("good:2");
  cluster.serve(5);
  assert.equal(cluster.slots(), "1=good:1 2=good:1 3=good:2");
  const canary = cluster.ids()[2];
  await cluster.client.steerUpdate({ ref: "web", action: Action.PROMOTE }, LOCAL);
  cluster.serve(10);
  assert.equal(cluster.slots(), "1=good:2 2=good:2 3=good:2");
  assert.equal(cluster.ids()[2], canary);
  assert.equal(await why(cluster), "the canary was promoted by hand");
});

test("a single replica with a shareable volume gets a canary on the volume's node", async () => {
  const cluster = await running(replicas(1), mounting({ source: "data", volumeShared: true }));
  await cluster.canary("good:2");
  cluster.serve(5);
  assert.equal(cluster.slots(), "1=good:1 2=good:2");
  assert.equal(new Set(cluster.fake.running(cluster.web.id).map(({ nodeId }) => nodeId)).size, 1);
  cluster.serve(65);
  assert.equal(cluster.slots(), "1=good:2");
});

test("a new version of a secret restarts the canary instead of promoting it", async () => {
  const cluster = new CanaryCluster();
  const deps = { store: cluster.fake.store, random: seededRandom(2), members: () => [] };
  const kind = FileKind.SECRET;
  await createFile(deps, { kind, spec: FileSpec.create({ name: "db" }), data: Buffer.from("one") }, LOCAL);
  const secrets = [FileReference.create({ name: "db" })];
  await cluster.create(routed, replicas(2), (spec) =>
    withTask({ container: { ...spec.task.container, secrets } })(spec),
  );
  await cluster.canary("good:2");
  cluster.serve(50);
  await setFile(deps, { kind, ref: "db", data: Buffer.from("two") }, LOCAL);
  cluster.serve(50);
  assert.equal(cluster.images(), "good:1 good:1 good:2");
  cluster.serve(20);
  assert.equal(cluster.images(), "good:2 good:2");
});

test("an update without a canary ends it with a warning, and removes its task first", async () => {
  const cluster = await running();
  await cluster.canary("good:2");
  cluster.serve(5);
  const { id, meta, spec } = cluster.web;
  const { warnings } = await cluster.client.updateService(
    { id, version: meta.version, spec: image("good:3")(spec) },
    LOCAL,
  );
  assert.match(warnings.join(), /this update ends the traffic canary of service web without a verdict/);
  cluster.fake.run();
  assert.equal(cluster.slots(), "1=good:1 2=good:1");
});

test("4xx pause a canary only if routers that count them saw far fewer for the old version", async () => {
  for (const [old, reason] of [
    [{ rejectionRate: 0 }, /paused because its canary returned a 4xx status in .*\(100%\).*"service rollback web"/],
    [{ rejectionRate: 1 }, /^the canary was promoted/],
    [{}, /^the canary was promoted/],
  ] as const) {
    const cluster = await running();
    cluster.behaviour = ({ spec }) => (spec.container.image === "good:1" ? old : { rejectionRate: 1 });
    await cluster.canary("good:2");
    cluster.serve(90);
    assert.match(await why(cluster), reason);
  }
});

test("routers can tell the versions apart until a promoted update completes, on all hosts of one domain", async () => {
  for (const [hosts, domain] of [
    [["www.shop.test", "a.files.shop.test", "shop.test"], "shop.test"],
    [["*.shop.test"], "shop.test"],
    [["*", "www.shop.test", "files.shop.test"], "shop.test"],
    [["*"], undefined],
    [["shop.test", "myshop.test"], undefined],
    [["www.shop.test"], undefined],
  ] as const) {
    const cluster = await running((spec) => ({ ...spec, routes: { routes: hosts.map((host) => route(host)) } }));
    const sent = (): unknown => {
      const { fake, web } = cluster;
      const { canaryDomain, canaryShare: share, promotedShare } = routeEntries(web)[0] ?? {};
      return [share, promotedShare, canaryDomain, fake.running(web.id).map((task) => httpEndpoint(task, web)?.canary)];
    };
    await cluster.canary("good:2");
    cluster.serve(5);
    assert.deepEqual(sent(), [0.1, undefined, domain, [false, false, true]]);
    await cluster.client.steerUpdate({ ref: "web", action: Action.PROMOTE }, LOCAL);
    assert.deepEqual(sent(), [0, 0.1, domain, [false, false, true]]);
    cluster.serve(30);
    assert.deepEqual(sent(), [0, undefined, undefined, [false, false]]);
  }
});

test("one burst of errors in the old version does not excuse a canary that fails steadily", async () => {
  const cluster = await running();
  let oldRate = 0;
  cluster.behaviour = ({ spec }) => ({ errorRate: spec.container.image === "good:1" ? oldRate : 0.05 });
  await cluster.canary("good:2");
  cluster.serve(10);
  oldRate = 0.2;
  cluster.serve(1);
  oldRate = 0;
  cluster.serve(80);
  assert.equal(cluster.slots(), "1=good:1 2=good:1");
});

test("a rise in 4xx does not save a canary that also fails or is slow from its rollback", async () => {
  for (const fault of [{ errorRate: 0.05 }, { latencyMs: 400 }]) {
    const cluster = await running();
    cluster.behaviour = ({ spec }) =>
      spec.container.image === "good:1" ? { rejectionRate: 0 } : { rejectionRate: 0.6, ...fault };
    await cluster.canary("good:2");
    cluster.serve(90);
    assert.equal(cluster.slots(), "1=good:1 2=good:1");
  }
});
