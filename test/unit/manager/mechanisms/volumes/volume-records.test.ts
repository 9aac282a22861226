// Tests how reports change the records of volume copies, and which volumes a service refers to.

import assert from "node:assert/strict";
import { test } from "node:test";
import { findNode } from "../../../../../manager/lifecycle/nodes/nodes.ts";
import { neededVolumes, reportVolumes } from "../../../../../manager/mechanisms/dispatcher/volume-reports.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { VolumeReport } from "../../../../../proto/gen/volumes.ts";
import { addNode, addService, addTask } from "../../../../support/manager/cluster-state.ts";
import { copiesOf, mounting, putCopy, volumeStore } from "../../../../support/manager/volume-state.ts";

/** A complete report of n1. */
function report(store: Store, ...volumes: readonly Partial<VolumeReport>[]): Promise<unknown> {
  const reports = volumes.map((each) => VolumeReport.create({ name: "data", present: true, ...each }));
  return reportVolumes(store, { sessionId: "", volumes: reports, complete: { after: "", through: "" } }, () => "n1");
}

test("an unchanged report writes nothing, and a volume that was emptied still has data", async () => {
  const store = await volumeStore();
  await report(store, { hasData: true });
  const { version } = store;
  await report(store, { hasData: false }, { name: "unknown", removed: true, present: false });
  assert.equal(store.version, version);
  assert.deepEqual(copiesOf(store), { "n1.data": "hasData" });
});

test("a shared copy is neither a home nor stale", async () => {
  const store = await volumeStore();
  await putCopy(store, "n1.data", { homeOf: ["db"] });
  await putCopy(store, "n1.older", { stale: true });
  await report(store, { shared: true }, { name: "older", shared: true });
  assert.deepEqual(copiesOf(store), { "n1.data": "hasData shared", "n1.older": "hasData shared" });
});

test("a home that the node has yet to create is not missing, and an empty volume of that name does not replace a lost one", async () => {
  const store = await volumeStore();
  await putCopy(store, "n1.data", { homeOf: ["db"] });
  await putCopy(store, "n1.new", { homeOf: ["queue"], reported: false, hasData: false });
  await report(store);
  await report(store, { hasData: false });
  assert.deepEqual(copiesOf(store), { "n1.data": "db hasData missing", "n1.new": "queue" });
});

test("removing a copy that is not a home leaves the others unchanged", async () => {
  const store = await volumeStore();
  await putCopy(store, "n1.data");
  await putCopy(store, "n2.data");
  await report(store, { removed: true, present: false });
  assert.deepEqual(copiesOf(store), { "n2.data": "hasData" });
});

test("a removal marks all same-named copies stale, even more than fit in one transaction", async () => {
  const store = await volumeStore();
  await putCopy(store, "n1.data", { homeOf: ["db"] });
  for (let at = 0; at < 250; at += 1) {
    await addNode(store, `x${at}`);
    await putCopy(store, `x${at}.data`);
  }
  await report(store, { removed: true, present: false });
  assert.deepEqual(Object.values(copiesOf(store)), Array<string>(250).fill("hasData stale"));
});

test("a report is bounded", async () => {
  const store = await volumeStore();
  await assert.rejects(report(store, { name: "x".repeat(256) }), { code: "InvalidArgument" });
  await assert.rejects(
    report(store, ...Array<VolumeReport>(501).fill(VolumeReport.create({ name: "data" }))),
    /500 volumes/,
  );
  assert.deepEqual(copiesOf(store), {});
});

test("a service needs the volumes that it names in any mode, slot or template, now or after a rollback", async () => {
  const store = await volumeStore();
  const services = [
    { spec: mounting("reader", "static", { readOnly: true, replicas: 3 }) },
    { spec: mounting("idle", "now", { replicas: 0 }), previousSpec: mounting("idle", "before") },
    { spec: mounting("shards", "{{.Service.Name}}.{{.Task.Slot}}", { replicas: 2 }) },
    { spec: { ...mounting("agent", "state-{{.Task.Slot}}"), mode: { $case: "global", value: {} } } },
    { spec: mounting("logs", "logs-{{.Node.Hostname}}") },
    { spec: mounting("scratch", "tmp-{{.Task.ID}}") },
    { spec: mounting("leaving", "left"), pendingDelete: true },
  ] as const;
  for (const service of services) await addService(store, service.spec.name, service);
  await addTask(store, "t1", { serviceId: "scratch" });
  const needed = ["static", "now", "before", "shards.1", "shards.417", "state-n1", "logs-host-n1", "tmp-t1"];
  const others = ["stat", "shards.", "shards.x", "shardsx1", "shards.1.old", "logs-host-n2", "tmp-t0", "left"];
  assert.deepEqual(neededVolumes(store.view(), findNode(store.view(), "n1"), [...needed, ...others]).names, needed);
});
