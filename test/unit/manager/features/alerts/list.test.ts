// Tests `alert ls` without a webhook: what is listed after a leader change, for whom, and the alert for memory.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type ListAlertsDeps, listAlerts } from "../../../../../manager/features/alerts/list.ts";
import { listedAlerts } from "../../../../../manager/control/view/alerts.ts";
import { storeReports } from "../../../../../manager/mechanisms/volumes/reports.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { NodeDescription, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { Deployment } from "../../../../../proto/gen/stacks.ts";
import { VolumeReport } from "../../../../../proto/gen/volumes.ts";
import { DeploymentState, withMeta } from "../../../../../proto/model/service/stack.ts";
import { TunnelCluster } from "../../../../support/clusters/tunnel-cluster.ts";
import { backupState } from "../../../../support/fixtures/volume-activity.ts";
import { Bench } from "../../control/users/deployer/support/bench.ts";
import { CATALOG } from "../../../../../manager/features/catalog.ts";

const alertsOf = (deps: ListAlertsDeps) => [...listAlerts({ ...CATALOG, ...deps })].flatMap(({ alerts }) => alerts);
const listed = (deps: ListAlertsDeps): string[] =>
  alertsOf(deps).map(({ event, objectId, unknown }) => `${event} ${objectId}${unknown ? "?" : ""}`);

test("a new leader lists what is firing, and the nodes that it knows nothing about", async () => {
  const { fake } = await Bench.open();
  const deps = { store: fake.store, clock: systemClock };
  assert.deepEqual(listed(deps), []);
  fake.setState("n1", NodeStatus_State.DOWN);
  fake.newLeader();
  assert.deepEqual(listed({ ...deps, hasSession: (id) => id !== "n2" }).sort(), ["node-down n1", "node-down n2?"]);
  fake.setState("n1", NodeStatus_State.UNKNOWN);
  assert.deepEqual(listed(deps), ["node-down n1?"]);
});

test("a full disk's alert names the volumes that have no space of their own", async () => {
  const { fake } = await Bench.open();
  const volumes = [
    { name: "plain" },
    { name: "nfs", shared: true },
    { name: "sized", disk: { capacityBytes: 2 ** 30 } },
  ];
  const reports = volumes.map((each) => VolumeReport.create({ ...each, present: true }));
  fake.commit((tx) => storeReports(tx, "n1", reports));
  fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, diskNearlyFull: true } }));
  assert.match(alertsOf({ store: fake.store, clock: systemClock })[0]?.reason ?? "", /space: plain$/);
});

test("a deployer sees errors only in their own stacks", async () => {
  const { fake, user } = await Bench.open();
  for (const stack of ["bank", "shop"]) {
    const failed = Deployment.create({ id: stack, stack, number: 1, state: DeploymentState.FAILED, reason: "PIN=1" });
    fake.commit((tx) => tx.deployments.create(withMeta(failed)));
  }
  fake.commit((tx) =>
    tx.backupStates.create(
      backupState({ volume: "bank_data", destinationName: "s3", error: "PIN=1", failedAtMs: Date.now() }),
    ),
  );
  const alerts = alertsOf({ store: fake.store, clock: systemClock });
  const shown = listedAlerts({ user, view: fake.view, nowMs: 0 })({ alerts }).alerts;
  assert.deepEqual(
    shown.map(({ objectName, reason }) => `${objectName} ${reason}`),
    ["bank <hidden>", "shop PIN=1", "bank_data to s3 <hidden>"],
  );
});

test("memory must stay high to fire and fall well to resolve, and only those changes are stored", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const register = () => cluster.register(NodeDescription.create({ hostname: "w1" }));
  let session = await register();
  /** Returns the number of commits, and the alerts. */
  const beat = async (seconds: number, memoryUsedPercent: number | undefined) => {
    const before = cluster.store.version;
    for (let passed = 0; passed < seconds; passed += 5) {
      await cluster.dispatcher.handlers.heartbeat({ sessionId: session.sessionId, memoryUsedPercent }, session.context);
      await cluster.clock.advance(5_000);
    }
    return [cluster.store.version - before, ...listed(cluster)];
  };
  for (const percent of [99, 89, 99]) assert.deepEqual(await beat(50, percent), [0]);
  assert.deepEqual(await beat(50, 90), [1, "memory w1"]);
  session = await register();
  assert.deepEqual(await beat(50, 85), [0, "memory w1"]);
  assert.deepEqual(await beat(10, 84), [1]);
  assert.deepEqual(await beat(70, 95), [1, "memory w1"]);
  assert.deepEqual(await beat(10, undefined), [1]);
});
