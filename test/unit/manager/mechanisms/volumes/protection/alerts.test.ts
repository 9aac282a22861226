// Tests the webhook messages about automatic failover.

import assert from "node:assert/strict";
import { test } from "node:test";
import { startMove } from "../../../../../../manager/lifecycle/volumes/move.ts";
import { Webhook } from "../../../../../../proto/gen/alerts.ts";
import { withMeta } from "../../../../../../proto/model/service/stack.ts";
import type { EpochCluster } from "../../../../../support/clusters/epoch-cluster.ts";
import type { Body } from "../../../../../support/fixtures/webhooks.ts";
import { arm, protectedCluster, unarmedCluster } from "./cluster.ts";

/** The returned function lets time pass, and takes the texts of the messages. */
function subscribe(cluster: EpochCluster, ...events: string[]): (ms?: number) => string {
  cluster.commit((tx) =>
    tx.webhooks.create(withMeta(Webhook.create({ id: "hook", url: "https://a.example", events }))),
  );
  return (ms = 0) => {
    for (const stepMs of [0, ms, 2_000]) cluster.settle(stepMs);
    const messages = cluster.view.webhookMessages.all();
    for (const { id } of messages) cluster.commit((tx) => tx.webhookMessages.remove(id));
    return messages.map(({ body }) => (JSON.parse(body) as Body).text).join("\n");
  };
}

test("a new volume gets ten minutes to become protected, but a lost standby raises the alert at once", () => {
  const cluster = unarmedCluster();
  const after = subscribe(cluster, "volume-unprotected");
  cluster.silent.add("b");
  assert.equal(after(590_000), "");
  assert.match(after(10_000), /^\[FIRING\] volume `data` cannot fail over by itself: `it is waiting for a lease/);
  cluster.silent.clear();
  arm(cluster);
  assert.match(after(60_000), /^\[RESOLVED\]/);
  cluster.lose("b");
  assert.match(after(), /^\[FIRING\]/);
});

test("the messages of a failover name its time, then the lost period, then the snapshot", () => {
  const cluster = protectedCluster();
  const after = subscribe(cluster, "node-down", "volume-failover", "volume-unprotected");
  const epoch = cluster.disks.get("a.data")?.epoch ?? 0;
  cluster.lose("a");
  assert.match(
    after(),
    /is down: bring host-a back, or wait until it fails over to host-b by itself at \S+:00:30Z[^"]*$/,
  );
  assert.match(after(30_000), /^\[FIRING\] volume `data` failed over.* between \S+:00:00Z and \S+:01:00Z.*returns.*$/);
  cluster.bringBack("a");
  cluster.setDisk("a.data", { kept: { ids: { [epoch]: "abc" } } });
  cluster.silent.add("a");
  cluster.reportVolumes("a");
  assert.match(after(60_000), /FIRING.*Snapshot abc on host-a .*"tsswarm volume snapshots data --rm abc"/);
  cluster.setDisk("a.data", { kept: { ids: {} } });
  cluster.reportVolumes("a");
  assert.match(after(60_000), /^\[RESOLVED\] volume `data` no longer has lost writes/);
});

test("the alert of a failed move ends when the lost node returns, or the service is removed", () => {
  for (const end of [(each: EpochCluster) => each.bringBack("c"), (each: EpochCluster) => each.removeService("db")]) {
    const cluster = protectedCluster();
    const after = subscribe(cluster, "move-failed");
    cluster.commit((tx) => startMove(tx, { name: "data", nodeRef: "c", fromRef: "" }, "move"));
    cluster.run();
    cluster.lose("c");
    assert.match(after(), /^\[FIRING\] volume `data` failed to move/);
    assert.equal(after(600_000), "");
    end(cluster);
    assert.match(after(30_000) + after(60_000), /^\[RESOLVED\] volume `data` no longer has a failed move/);
  }
});
