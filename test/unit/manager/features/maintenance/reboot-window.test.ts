// When the reboot window is open, and what the leader does in it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setMaintenance } from "../../../../../manager/features/maintenance/run.ts";
import { Maintenance, Maintenance_State as State } from "../../../../../proto/gen/maintenance.ts";
import { parseRebootWindow, rebootWindowAt } from "../../../../../proto/model/maintenance/reboot-window.ts";
import { RebootCluster } from "../../../../support/clusters/reboot-cluster.ts";
import { local } from "../../../../support/clusters/volume-cluster.ts";

/** March 1 is a Sunday. */
const at = (time: string) => Date.parse(`2026-${time}Z`);

function scheduled() {
  const cluster = new RebootCluster();
  cluster.configure({ rebootWindow: "Sun 03:00-05:00" });
  return cluster;
}

async function rebootsAt(cluster: RebootCluster, time: string) {
  cluster.nowMs = at(time);
  await cluster.finish();
  return cluster.reboots.splice(0).join("");
}

test("a window follows the wall clock, also past midnight", () => {
  for (const [rebootWindow, rebootTimeZone, now, opens, closes] of [
    ["Sun 03:00-05:00", "", "03-01T04:59", "03-01T03:00", "03-01T05:00"],
    ["Sun 03:00-05:00", "", "03-01T05:00", "03-08T03:00", "03-08T05:00"],
    ["wed,fri-mon 23:00-1:00", "", "03-03T00:30", "03-02T23:00", "03-03T01:00"],
    ["wed,fri-mon 23:00-1:00", "", "03-04T00:30", "03-04T23:00", "03-05T01:00"],
    ["01:00-04:00", "Europe/Berlin", "03-29T01:30", "03-29T00:00", "03-29T02:00"],
    ["Sun 02:00-03:00", "Europe/Berlin", "03-29T01:00", "04-05T00:00", "04-05T01:00"],
  ] as const)
    assert.deepEqual(rebootWindowAt({ rebootWindow, rebootTimeZone }, at(now)), {
      opensAtMs: at(opens),
      closesAtMs: at(closes),
    });
  for (const text of ["Sun", "Sunday 03:00-05:00", "3:00-03:00", "03:00-24:00", "03:60-05:00", "03:00-05:00\n"])
    assert.throws(() => parseRebootWindow(text), /invalid reboot window/);
});

test("nodes reboot only in the window, once, and without downtime", async () => {
  const cluster = scheduled();
  cluster.start("db", [local("data")]);
  assert.equal(await rebootsAt(cluster, "03-01T02:59"), "");
  assert.equal(await rebootsAt(cluster, "03-01T03:05"), "bc");
  assert.match(cluster.steps().join(), /^a skipped it would cause downtime/);
  assert.equal(await rebootsAt(cluster, "03-01T04:00"), "");
  cluster.setHost("a", { rebootRequired: false });
  assert.equal(await rebootsAt(cluster, "03-08T04:57"), "b");
  assert.deepEqual(cluster.steps(), ["b done", "c skipped the reboot window has closed"]);
});

test("a failure suspends the window until an admin reboots, and so does an open upgrade", async () => {
  const cluster = scheduled();
  cluster.staysOff.add("a");
  assert.equal(await rebootsAt(cluster, "03-01T03:00"), "a");
  cluster.staysOff.clear();
  cluster.boot("a");
  assert.equal(await rebootsAt(cluster, "03-08T03:00"), "");
  await cluster.request({ nodeRefs: ["b"] });
  assert.equal(await rebootsAt(cluster, "03-08T03:05"), "b");
  assert.equal(await rebootsAt(cluster, "03-15T03:00"), "abc");
  cluster.commit((tx) => setMaintenance(tx, Maintenance.create({ state: State.UPGRADED, upgrade: { heldLevel: 4 } })));
  assert.equal(await rebootsAt(cluster, "03-22T03:00"), "");
  await assert.rejects(cluster.request(), /is not finished/);
});
