// Tests attaching standalone containers to cluster networks: address allocation, authorization and release.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AllocatePass } from "../../../../../manager/mechanisms/allocator/allocate.ts";
import {
  attachContainer,
  detachContainer,
  findAttachable,
} from "../../../../../manager/mechanisms/dispatcher/network/attachments.ts";
import { NetworkCatalog } from "../../../../../manager/mechanisms/dispatcher/network/catalog.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { LOCAL, create, ipam, make, refusal, set } from "../../../../support/clusters/network-control.ts";

/** Runs a new allocator after each commit, until the returned function is called. */
function lead(store: Store): () => void {
  const pass = new AllocatePass(() => assert.fail("the cluster has its networks"));
  return store.subscribe(({ events }) => {
    for (const event of events) pass.observe(event);
    queueMicrotask(() => void store.update((tx) => pass.run(tx, 0, 100)));
  });
}

function attach(store: Store, digit: string, change: object = {}): Promise<readonly string[]> {
  const networkId = findAttachable(store.view(), { nodeId: "n1", ref: "app" })?.id ?? "";
  const asked = { id: digit.repeat(64), nodeId: "n1", networkId, names: [`c${digit}`], asked: [], ...change };
  return attachContainer(store, asked, LOCAL.signal);
}

test("containers and services share a network's addresses, also under the next leader", async () => {
  const { control, store } = await set();
  const resign = lead(store);
  const target = await make(control, "app", { attachable: true, ...ipam("10.5.0.0/29") });
  await create(control, "web", { places: [{ target }] });
  const given = await Promise.all(["1", "2", "3", "4"].map((digit) => attach(store, digit)));
  assert.deepEqual(given.flat(), ["10.5.0.3/29", "10.5.0.4/29", "10.5.0.5/29", "10.5.0.6/29"]);
  resign();
  lead(store);
  assert.deepEqual(await attach(store, "1", { names: ["renamed"] }), given[0]);
  await assert.rejects(attach(store, "5"), /could not find an available IP on network app/);
  await assert.rejects(attach(store, "6", { asked: ["10.5.0.2"] }), /already in use: service web/);
  await detachContainer(store, { id: "2".repeat(64), nodeId: "n1" });
  assert.deepEqual(await attach(store, "5"), given[1]);
  await spinUntil(() => store.view().attachments.count() === 4);
});

test("an attachment belongs to its node, keeps its network in use, and is removed with the node", async () => {
  const { control, store } = await set();
  lead(store);
  const ref = await make(control, "app", { attachable: true });
  await attach(store, "1");
  assert.ok(new NetworkCatalog(() => store.view()).keysFor("n1").includes(`network/${ref}`));
  await assert.rejects(attach(store, "1", { nodeId: "n2" }), refusal("PermissionDenied", /node n1/));
  await assert.rejects(detachContainer(store, { id: "1".repeat(64), nodeId: "n2" }), /node n1/);
  await assert.rejects(attach(store, "2", { networkId: await make(control, "closed") }), /not manually attachable/);
  for (const change of [{ id: "n1" }, { names: [] }, { names: ["a\n"] }, { asked: ["nowhere"] }])
    await assert.rejects(attach(store, "2", change), refusal("InvalidArgument", /attachment/));
  await assert.rejects(control.removeNetwork({ ref }, LOCAL), /in use by container c1 on node m1/);
  await store.update((tx) => tx.nodes.remove("n1"));
  await spinUntil(() => store.view().attachments.count() === 0);
});
