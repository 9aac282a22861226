// Tests the manager side of `volume ls --cluster`, `volume use`, `volume forget`, and the warning of `node rm`.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { TaskStreams } from "../../../../manager/mechanisms/calls/query-nodes.ts";
import { findNode, removeNode } from "../../../../manager/lifecycle/nodes/nodes.ts";
import { findService } from "../../../../manager/lifecycle/services/services.ts";
import { forgetVolume } from "../../../../manager/lifecycle/volumes/forget.ts";
import { listClusterVolumes } from "../../../../manager/lifecycle/volumes/list.ts";
import { useVolume } from "../../../../manager/lifecycle/volumes/use.ts";
import type { Store } from "../../../../manager/persistence/store/store.ts";
import { requirementsOf } from "../../../../manager/mechanisms/volumes/requirements.ts";
import { nextTaskOf } from "../../../../manager/mechanisms/volumes/uses.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { ForgetVolumeRequest, UseVolumeRequest, type VolumeHomeResponse } from "../../../../proto/gen/volumes.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { addService, addTask, addNode } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { copiesOf, mounting, putCopy, volumeStore } from "../../../support/manager/volume-state.ts";

/** The home of db is on n1, and n2 has another copy. */
async function twoCopies(): Promise<Store> {
  const store = await volumeStore();
  await addService(store, "s1", { spec: mounting("db", "data") });
  await putCopy(store, "n1.data", { homeOf: ["db"] });
  await putCopy(store, "n2.data");
  return store;
}

function use(store: Store, request: Partial<UseVolumeRequest>): Promise<VolumeHomeResponse> {
  return store.update((tx) => useVolume(tx, UseVolumeRequest.create({ name: "data", ...request })));
}

function forget(store: Store, request: Partial<ForgetVolumeRequest> = {}): Promise<VolumeHomeResponse> {
  return store.update((tx) => forgetVolume(tx, ForgetVolumeRequest.create({ name: "data", ...request })));
}

async function takeDown(store: Store, id: string): Promise<void> {
  const node = findNode(store.view(), id);
  await store.update((tx) => tx.nodes.update({ ...node, status: { ...node.status, state: NodeStatus_State.DOWN } }));
}

test("use moves the home of every service that has or needs one, or of one service", async () => {
  const store = await twoCopies();
  await addService(store, "s2", { spec: mounting("backup", "data", { replicas: 0 }) });
  await addService(store, "s3", { spec: mounting("web", "data", { replicas: 3 }) });
  await use(store, { nodeRef: "host-n2" });
  assert.deepEqual(copiesOf(store), { "n1.data": "hasData stale", "n2.data": "backup db hasData" });
  await use(store, { nodeRef: "n1", serviceRef: "s2" });
  assert.deepEqual(copiesOf(store), { "n1.data": "backup hasData", "n2.data": "db hasData" });
  await assert.rejects(use(store, { nodeRef: "n1", serviceRef: "web" }), /service web needs no home for volume data/);
});

test("forget prefers the name of a node to the ID prefix of the home's node", async () => {
  const store = await twoCopies();
  await takeDown(store, "n1");
  await store.update((tx) => {
    const node = findNode(tx, "n2");
    tx.nodes.update({ ...node, spec: { ...node.spec, name: "n" } });
  });
  await assert.rejects(forget(store, { nodeRef: "n" }));
  assert.equal(copiesOf(store)["n1.data"], "db hasData");
});

test("use rejects an unknown, missing or shared copy", async () => {
  const store = await twoCopies();
  await assert.rejects(use(store, { nodeRef: "n2", name: "other" }), /node host-n2 has no volume other/);
  await putCopy(store, "n2.other");
  await assert.rejects(use(store, { nodeRef: "n2", name: "other" }), /no service needs a home for volume other/);
  await putCopy(store, "n2.data", { missing: true });
  await assert.rejects(use(store, { nodeRef: "n2" }), /volume data is missing from node host-n2/);
  await putCopy(store, "n2.data", { shared: true });
  await assert.rejects(use(store, { nodeRef: "n2" }), /shared storage has no home/);
});

test("forget is rejected while the task runs on a live node, and marks every copy stale", async () => {
  const store = await twoCopies();
  await addTask(store, "t1", { serviceName: "db", spec: mounting("db", "data").task });
  await assert.rejects(forget(store), /task db\.1 is running on volume data on node host-n1: .*scale db=0/);
  await takeDown(store, "n1");
  assert.deepEqual((await forget(store, { dryRun: true })).services, ["db"]);
  assert.equal(copiesOf(store)["n1.data"], "db hasData");
  assert.match((await forget(store)).warnings.join(), /stays on node host-n1 as a stale copy/);
  assert.deepEqual(copiesOf(store), { "n1.data": "hasData stale", "n2.data": "hasData stale" });
  await assert.rejects(forget(store), /volume data has no home/);
});

test("forget needs a node among several homes, and drops the record of a missing copy or a removed node", async () => {
  const store = await twoCopies();
  await putCopy(store, "n2.data", { homeOf: ["backup"], missing: true });
  const { warnings } = await removeNode({ store, members: () => [] }, { ref: "n1", force: true });
  assert.match(
    warnings.join(),
    /^db will start without its data, because volume data is on host-n1, which was removed/,
  );
  await assert.rejects(forget(store), /has homes on host-n1, host-n2: choose one with --node/);
  await addNode(store, "n3");
  await assert.rejects(forget(store, { nodeRef: "n3" }), /has no home on node n3/);
  await forget(store, { nodeRef: "host-n1" });
  assert.deepEqual(copiesOf(store), { "n2.data": "backup hasData missing" });
  await forget(store);
  assert.deepEqual(copiesOf(store), {});
});

test("a missing home that was forgotten is not derived again from the tasks that ran on it", async () => {
  const store = await twoCopies();
  await putCopy(store, "n1.data", { missing: true });
  await addTask(store, "t1", { serviceName: "db", spec: mounting("db", "data").task, state: TaskState.FAILED });
  await forget(store);
  const service = findService(store.view(), "db");
  assert.deepEqual(requirementsOf(store.view(), service, nextTaskOf(service, 1)), []);
  await takeDown(store, "n1");
  assert.deepEqual(await list(store, { key: "name", values: ["data"] }), ["data host-n2 ? db stale"]);
});

/** n1 has "data" and the unrecorded "fresh". n2 disconnects before it reports sizes. */
const streams: TaskStreams = {
  async *connect({ nodeId }) {
    await Promise.resolve();
    const sizeBytes = nodeId === "n1" ? 7 : undefined;
    const volumes = (nodeId === "n1" ? ["data", "fresh"] : ["data"]).map((name) => ({
      name,
      shared: false,
      sizeBytes,
    }));
    yield { frame: { $case: "volumes", value: { volumes } } };
    if (nodeId === "n2") throw new Error("connection lost");
  },
};

async function list(store: Store, ...filters: readonly Filter[]): Promise<readonly string[]> {
  const deps = { store, streams, clock: new ManualClock() };
  const { signal } = new AbortController();
  const { volumes, warnings } = await collectPages(listClusterVolumes(deps, { filters, sizes: true }, signal));
  const rows = volumes.map((row) => [row.name, row.hostname, row.sizeBytes ?? "?", ...row.users, row.status].join(" "));
  return filters.length === 0 ? [...rows, ...warnings.map((warning) => warning.replace(/:.*/, ""))] : rows;
}

test("ls --cluster joins records with the nodes' replies, and lists the nodes that did not reply", async () => {
  const store = await twoCopies();
  await addService(store, "s2", { spec: mounting("web", "data", { readOnly: true, replicas: 0 }) });
  await putCopy(store, "n1.lost", { homeOf: ["gone"], missing: true });
  await putCopy(store, "n2.nfs", { shared: true });
  assert.deepEqual(await list(store), [
    "data host-n1 7 db web home",
    "data host-n2 ? db web stale",
    "fresh host-n1 7 local",
    "lost host-n1 ? missing",
    "nfs host-n2 ? shared",
    "node host-n2 sent an incomplete response",
    "gone cannot reach its data, because volume lost is missing on host-n1",
  ]);
  assert.deepEqual(await list(store, { key: "status", values: ["stale"] }), ["data host-n2 ? db web stale"]);
  await assert.rejects(list(store, { key: "status", values: ["old"] }), /it must be one of home, stale/);

  await takeDown(store, "n2");
  await store.update((tx) => tx.nodes.remove("n1"));
  assert.deepEqual(await list(store, { key: "service", values: ["db"] }), [
    "data host-n1 ? db web node removed",
    "data host-n2 ? db web node down",
  ]);
});
