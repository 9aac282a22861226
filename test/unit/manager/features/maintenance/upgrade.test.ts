// An upgrade from its start to its end, with nodes that fail, join and leave.

import assert from "node:assert/strict";
import { test } from "node:test";
import { nextAutolock } from "../../../../../manager/lifecycle/cluster/unlock-key.ts";
import { FormatLevelGate } from "../../../../../manager/lifecycle/membership/format-levels.ts";
import { dropRestoredMaintenance } from "../../../../../manager/features/maintenance/abandon.ts";
import { maintenanceFailed, maintenanceRunning } from "../../../../../manager/features/maintenance/alerts.ts";
import type { GroupLog } from "../../../../../manager/persistence/replication/group-log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { MaintenanceStep_State as Step, Maintenance_State as State } from "../../../../../proto/gen/maintenance.ts";
import { NodeRole, NodeSpec } from "../../../../../proto/gen/specs.ts";
import { NEW } from "../../../../support/clusters/fake-host.ts";
import { UpgradeRig } from "./upgrade-rig.ts";

function holds(rig: UpgradeRig, level = 5): boolean {
  const gate = new FormatLevelGate({ store: rig.store, log: { members: () => rig.members() } as unknown as GroupLog });
  return gate.rejection({ level, what: "it", fields: [], otherwise: "refuse" }) !== undefined;
}

const ordered = ({ store }: UpgradeRig): string[] =>
  store
    .view()
    .nodes.all()
    .flatMap(({ hostOrder, id }) => (hostOrder ? id : []));

test("upgrades a worker, the followers, the leader and the rest, and holds the level until it finishes", async (t) => {
  const rig = await UpgradeRig.open(t);
  assert.deepEqual((await rig.start()).warnings, []);
  await rig.untilStep("m2", Step.DONE);
  assert.equal(rig.leaderId, "m2");
  assert.match(JSON.stringify(maintenanceRunning(rig.store.view())), /done on 2 of 5 nodes/);
  await assert.rejects(rig.end("finish"), /is in progress/);
  await assert.rejects(rig.end("rollback", "other"), /not the current one/);
  await assert.rejects(rig.start(), /an upgrade is in progress/);
  await rig.until(State.UPGRADED);
  assert.equal(rig.order("node_restarting"), "w1 m2 m3 m1 w2");
  assert.equal(rig.leaderId, "m2");
  await rig.pass(90);
  assert.deepEqual([holds(rig, 4), holds(rig)], [false, true]);
  await assert.rejects(rig.start(), /is not finished/);
  await rig.until(State.COMPLETED);
  await rig.pass(2);
  assert.deepEqual([holds(rig), ordered(rig), maintenanceRunning(rig.store.view())], [false, [], "well"]);
  assert.deepEqual(
    rig.events.filter((each) => !each.startsWith("node")),
    ["started", "upgraded", "completed"],
  );
  await assert.rejects(rig.end("rollback"), /no longer/);
  await assert.rejects(rig.start(), /every node already runs/);
});

test("the way back stays open while a node is absent", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1");
  await rig.start();
  await rig.until(State.UPGRADED);
  rig.host("w1").stop(300_000);
  await rig.pass(200);
  assert.ok(holds(rig));
  await rig.until(State.COMPLETED);
});

test("the unlock key cannot change while managers restart", async (t) => {
  const rig = await UpgradeRig.open(t, "m1");
  const enable = () => nextAutolock(rig, { isOn: true, rotate: false }, seededRandom(1));
  await rig.start();
  assert.throws(enable, /wait until the upgrade or reboot ends/);
  await rig.until(State.UPGRADED);
  assert.equal(enable().generation, 1);
});

test("a node's own rollback takes the others back in reverse order, and the upgrade can be repeated", async (t) => {
  const rig = await UpgradeRig.open(t);
  rig.host("w2").defect = "crash";
  await rig.start();
  await rig.until(State.ROLLED_BACK);
  assert.deepEqual([rig.order("node_rolled_back"), rig.upgraded()], ["w2 m1 m3 m2 w1", ""]);
  const alert = (laterMs: number): string =>
    JSON.stringify(maintenanceFailed(rig.store.view(), "", rig.clock.now() + laterMs));
  assert.match(alert(0), /was rolled back: node w2: it was not confirmed/);
  assert.equal(alert(90_000_000), '"well"');
  rig.host("w2").defect = undefined;
  await rig.start();
  await rig.until(State.UPGRADED);
  assert.equal((await rig.end("finish")).maintenance?.state, State.COMPLETED);
});

test("nothing installs until every node has prepared, which has a timeout", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1 w2");
  rig.host("w2").stop(Infinity);
  await rig.start();
  await rig.until(State.ROLLED_BACK);
  assert.match(rig.maintenance.error, /w2: timed out after 15 minutes: fetching/);
  assert.equal(rig.order("node_restarting"), "");
});

test("a rollback restarts no manager while another is dead, stops, and can be retried", async (t) => {
  const rig = await UpgradeRig.open(t);
  await rig.start();
  await rig.until(State.UPGRADED);
  rig.host("m3").stop(Infinity);
  await rig.end("rollback");
  await rig.until(State.STOPPED);
  rig.host("m3").stop(0);
  await rig.pass(5);
  assert.deepEqual([rig.upgraded(), holds(rig)], ["m1 m2 m3", true]);
  assert.match(JSON.stringify(maintenanceFailed(rig.store.view(), "", Infinity)), /stopped: .* --rollback/);
  await rig.end("rollback");
  await rig.until(State.ROLLED_BACK);
  assert.equal(rig.upgraded(), "");
});

test("a node that dies in its trial does not hold up the rollback, and completes it on its return", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1 w2");
  await rig.start();
  await rig.untilStep("w2", Step.VERIFYING);
  rig.host("w2").cutPower(Infinity);
  await rig.until(State.STOPPED);
  assert.equal(rig.upgraded(), "");
  await assert.rejects(rig.end("finish"), /w2 may still roll back/);
  rig.host("w2").stop(0);
  await rig.until(State.ROLLED_BACK);
  assert.deepEqual(ordered(rig), []);
});

test("finishing a stopped rollback names the nodes that went back", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1");
  await rig.start();
  await rig.until(State.UPGRADED);
  rig.host("w1").stop(Infinity);
  await rig.end("rollback");
  await rig.until(State.STOPPED);
  assert.match((await rig.end("finish")).warnings.join(), /^node m1 does not run/);
  assert.equal(holds(rig), false);
});

test("follows nodes that are promoted, are removed or join", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1 w2");
  await rig.start();
  await rig.untilStep("w1", Step.VERIFYING);
  await rig.change("w1", { role: NodeRole.MANAGER, spec: NodeSpec.create({ role: NodeRole.MANAGER }) });
  await rig.untilStep("w2", Step.RESTARTING);
  assert.equal(rig.leaderId, "w1");
  await rig.join("w3");
  await rig.store.update((tx) => tx.nodes.remove("w2"));
  await rig.until(State.UPGRADED);
  assert.deepEqual([rig.order("node_done"), rig.order("node_skipped")], ["w1 m1 w3", "w2"]);
});

test("a restored state gives no orders", async (t) => {
  const rig = await UpgradeRig.open(t);
  await rig.start();
  await rig.untilStep("m2", Step.RESTARTING);
  await dropRestoredMaintenance(rig.store);
  await rig.pass(10);
  assert.deepEqual([rig.maintenance.state, ordered(rig), rig.upgraded(), holds(rig)], [State.STOPPED, [], "w1", false]);
});

test("skips a node that is upgraded by hand before its turn, and names it after a rollback", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1 w2");
  await rig.start();
  await rig.untilStep("w1", Step.VERIFYING);
  rig.host("w2").version = NEW;
  await rig.until(State.UPGRADED);
  assert.deepEqual([rig.order("node_skipped"), ordered(rig)], ["w2", ["m1", "w1"]]);
  await rig.end("rollback");
  await rig.until(State.ROLLED_BACK);
  assert.deepEqual((await rig.end("rollback")).warnings, [
    `node w2 still runs ${NEW}, which this upgrade did not install there`,
  ]);
});

test("a rollback that fails on a host shows its error", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1");
  await rig.start();
  await rig.until(State.UPGRADED);
  await rig.end("rollback");
  await rig.untilStep("w1", Step.ROLLING_BACK);
  rig.host("w1").stop(Infinity);
  await rig.change("w1", { host: { ...rig.host("w1").report(), error: "no space left" } });
  await rig.until(State.STOPPED);
  assert.match(rig.maintenance.steps[0]?.message ?? "", /did not roll back: .*no space left/);
});
