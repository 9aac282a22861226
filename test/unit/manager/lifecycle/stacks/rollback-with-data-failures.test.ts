// Tests that code and data stay together when a rollback with data meets a failure, a cancellation or another operation.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { DataRollbackPlan } from "../../../../../proto/gen/release-data.ts";
import { UpdateConfig_FailureAction } from "../../../../../proto/gen/specs.ts";
import { DeploymentState, hasEnded } from "../../../../../proto/model/service/stack.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { exported } from "../../../../support/clusters/release-cluster.ts";
import { DATA, RewindCluster, type Shop, shop, sized, withImage } from "../../../../support/clusters/rewind-cluster.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { specOf } from "../../../../support/clusters/volume-cluster.ts";

const ROLLBACK = "rollback shop --with-data --yes";
const [OLD, NEW] = ["schema:1 web:1 web:1", "schema:2 web:2 web:2"];
const STACK = { stack: "shop", requestId: "" };

async function atSecondRelease(options: Shop = {}): Promise<RewindCluster> {
  const cluster = new RewindCluster();
  for (const version of [1, 2]) await cluster.deploy(version, options);
  return cluster;
}

function planOf(cluster: RewindCluster): Promise<DataRollbackPlan> {
  return cluster.controlOf().planDataRollback({ stack: "shop", to: 0, before: 0 }, LOCAL);
}

/** Returns once the managers have accepted it. */
async function begin(cluster: RewindCluster, plan?: DataRollbackPlan): Promise<void> {
  const data = plan ?? (await planOf(cluster));
  const control = cluster.controlOf();
  const [stack, { redeploy, ...options }] = await exported(control as never, { stack: "shop", rollbackTo: data.to });
  await collectPages(
    control.deployStack(stackMessages(stack, { ...options, redeploy: redeploy && { ...redeploy, data } }), LOCAL),
  );
}

test("it continues although the leader changes after every step", async () => {
  const cluster = await atSecondRelease();
  await begin(cluster);
  cluster.until(() => (cluster.newLeader(), hasEnded(cluster.deployment)));
  assert.deepEqual([cluster.deployment.state, cluster.state], [DeploymentState.COMPLETE, OLD]);
});

test("the database does not start while a task of the later release is still running", async () => {
  const cluster = await atSecondRelease();
  cluster.stubborn.add(cluster.view.services.byName("shop_web")[0]?.id ?? "");
  await begin(cluster);
  const endMs = cluster.nowMs + 120_000;
  cluster.until(() => cluster.nowMs >= endMs);
  assert.equal(cluster.state, "schema:1 web:2 web:2");
  assert.deepEqual(cluster.running(cluster.view.services.byName("shop_db")[0]?.id ?? ""), []);
  cluster.stubborn.clear();
  assert.deepEqual([cluster.finish().state, cluster.state], [DeploymentState.COMPLETE, OLD]);
});

test("if the data cannot be restored, the code stays too, and the next attempt has the same target", async () => {
  const cluster = await atSecondRelease();
  for (const kind of ["restore", "activate"]) {
    cluster.fault = ({ work }) => (work?.$case === kind ? "disk error" : undefined);
    const { code, err } = await cluster.tsswarm(ROLLBACK);
    assert.match(err, /stack shop keeps its services and its data: volume shop_data: .*disk error/);
    cluster.fault = () => undefined;
    cluster.settle(60_000);
    assert.deepEqual([code, cluster.state], [1, NEW]);
  }
  assert.deepEqual([(await cluster.tsswarm(ROLLBACK)).code, cluster.state], [0, OLD]);
});

test("if only some volumes are restored, nothing runs until the rollback is repeated", async () => {
  const cluster = await atSecondRelease({ mounts: [sized(DATA), sized("shop_files")] });
  for (const kind of ["activate", "restore"]) {
    cluster.fault = ({ volume, work }) => (work?.$case === kind && volume !== DATA ? "disk error" : undefined);
    assert.match((await cluster.tsswarm(ROLLBACK)).err, /only partly rolled back, and stays stopped/);
    cluster.settle(600_000);
    assert.equal(cluster.state, "schema:1");
  }
  cluster.fault = () => undefined;
  const { code, err } = await cluster.tsswarm(ROLLBACK);
  assert.deepEqual([code, cluster.state, cluster.schemas.get("shop_files")], [0, OLD, "1"], err);
});

test("if the earlier code fails, no service returns to the later one", async () => {
  const cluster = new RewindCluster();
  for (const version of [1, 2]) {
    const api = withImage(specOf("shop_api", [], { replicas: 3 }), `api:${version}`);
    const more = [{ ...api, update: { ...api.update, failureAction: UpdateConfig_FailureAction.ROLLBACK } }];
    await cluster.deploy(version, {
      more: version === 1 ? more : [...more, withImage(specOf("shop_mail", []), "mail:2")],
    });
  }
  cluster.crashing.add("api:1");
  const { code, err } = await cluster.tsswarm(ROLLBACK);
  assert.match(err, /has the services of release 1 and the data from before release 2, but .*service shop_api/);
  for (let minute = 0; minute < 3; minute += 1) cluster.settle(60_000);
  assert.deepEqual([code, cluster.state], [1, OLD]);
  assert.deepEqual(
    cluster.view.services
      .all()
      .map(({ spec }) => spec.task.container.image)
      .sort(),
    ["api:1", "db:1", "job:1", "web:1"],
  );
});

test("a cancellation at any point leaves either the later release or the earlier one, each with its data", async () => {
  const outcomes = new Set<string>();
  for (let rounds = 0; rounds < 16; rounds += 1) {
    const cluster = await atSecondRelease();
    await begin(cluster);
    let count = 0;
    cluster.until(() => (count += 1) > rounds);
    await cluster.controlOf().cancelDeployment(STACK, LOCAL);
    cluster.finish();
    cluster.settle(60_000);
    outcomes.add(cluster.state);
  }
  assert.deepEqual([...outcomes], [NEW, OLD]);
});

test("a plan is void once the stack or its volumes have changed", async () => {
  const cluster = await atSecondRelease();
  const plan = await planOf(cluster);
  await assert.rejects(begin(cluster, { ...plan, volumes: [] }), /invalid redeploy.data/);
  await assert.rejects(begin(cluster, { ...plan, uncovered: [{ name: "x", why: "" }] }), /have changed since/);
  cluster.start("other_reader", [{ ...sized(DATA), readOnly: true }]);
  await assert.rejects(begin(cluster, plan), /have changed since/);
  cluster.removeService("other_reader");
  await cluster.deploy(3, { migrate: "crash" });
  await assert.rejects(begin(cluster, plan), /have changed since/);
  assert.equal(cluster.view.volumeRestores.count(), 0);
});

test("it is rejected during a move and while the volume's node is down, and rejects deploys and moves", async () => {
  const cluster = await atSecondRelease();
  const nodeRef = cluster.homeId === "a" ? "b" : "a";
  const move = () => cluster.controlOf().moveVolume({ name: DATA, nodeRef, fromRef: "", dryRun: false }, LOCAL);
  const plan = await planOf(cluster);
  await move();
  await assert.rejects(planOf(cluster), /is being moved/);
  await assert.rejects(begin(cluster, plan), /is being moved/);
  cluster.until(() => cluster.homeId === nodeRef && cluster.jobs().length === 0 && cluster.state === NEW);
  cluster.lose(nodeRef);
  await assert.rejects(planOf(cluster), /volume shop_data cannot be restored now: node \S+ is down/);
  cluster.bringBack(nodeRef);
  cluster.settle(60_000);
  await begin(cluster);
  await assert.rejects(cluster.send(shop(3, {})), /is being rolled back with its data/);
  await assert.rejects(
    cluster.controlOf().moveVolume({ name: DATA, nodeRef: "c", fromRef: "", dryRun: false }, LOCAL),
    /is being restored/,
  );
  assert.deepEqual([cluster.finish().state, cluster.state], [DeploymentState.COMPLETE, OLD]);
});
