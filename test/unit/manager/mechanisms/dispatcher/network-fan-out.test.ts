// Tests what keeps the network feed's cost in proportion to the cluster: shared entries, pacing and flow control.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { NetworkTableCopy } from "../../../../../agent/network/table/table.ts";
import { NetworkCatalog } from "../../../../../manager/mechanisms/dispatcher/network/catalog.ts";
import { CachingNetworksService } from "../../../../../manager/mechanisms/dispatcher/network/encoding.ts";
import { NetworkFeed } from "../../../../../manager/mechanisms/dispatcher/network/feed.ts";
import { SendQueue } from "../../../../../manager/mechanisms/dispatcher/network/send-queue.ts";
import { NetworkSubscription } from "../../../../../manager/mechanisms/dispatcher/network/subscription.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { NetworkTableMessage } from "../../../../../proto/gen/networks.ts";
import { Network, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { normalizeNetwork } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { addCluster, addNode, addService, addTask, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

async function cluster(t: TestContext, count: number) {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  const ids = Array.from({ length: count }, (_, index) => `n${index}`);
  await addCluster(store);
  await addService(store, "s1");
  for (const id of ids) await addNode(store, id);
  for (const id of ["ingress", "app"]) {
    const network = Network.create({ id, spec: { name: id, driver: "overlay", ingress: id === "ingress" } });
    await store.update((tx) => tx.networks.create(normalizeNetwork(network)));
  }
  const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: t.signal });
  store.subscribe((commit) => feed.observe(commit));
  const nodes = ids.map((id) => ({ id, table: new NetworkTableCopy() }));
  void Promise.allSettled(
    nodes.map(async ({ id, table }) => {
      for await (const message of feed.table(id, t.signal))
        table.take(NetworkTableMessage.decode(CachingNetworksService.table.responseSerialize(message)));
    }),
  );
  const pass = async (ms = 1) => {
    await settled();
    await clock.advance(ms);
  };
  const acknowledge = async () => {
    for (const { id, table } of nodes) {
      feed.acknowledge(id, table.sequence);
      await pass(0);
    }
  };
  const start = async (id: string, networkId: string, nodeId = "n0") => {
    await addTask(store, id, {
      nodeId,
      state: TaskState.STARTING,
      networks: [{ networkId, addresses: ["10.0.0.2/24"] }],
    });
    await pass();
  };
  await pass();
  await acknowledge();
  return { clock, store, feed, nodes, pass, acknowledge, start };
}

test("a node that is behind gets further changes in one message, when it acknowledges or after a second", async (t) => {
  const { acknowledge, nodes, pass, start } = await cluster(t, 1);
  const progress = () => nodes.flatMap(({ table }) => [table.sequence, table.endpoints.size]);
  for (const id of "abcde") await start(id, "app");
  assert.deepEqual(progress(), [3, 2]);
  await acknowledge();
  assert.deepEqual(progress(), [4, 5]);
  for (const id of "fgh") await start(id, "app");
  assert.deepEqual(progress(), [5, 6]);
  await pass(1_000);
  assert.deepEqual(progress(), [6, 8]);
});

for (const [networkId, recipients] of [
  ["app", 1],
  ["ingress", 100],
] as const)
  test(`starting a task on ${networkId} costs a few checks for each of its ${recipients} nodes`, async (t) => {
    const { acknowledge, feed, nodes, pass, start } = await cluster(t, 100);
    await start("t1", networkId);
    const { mock } = t.mock.method(NetworkSubscription.prototype, "hasConfirmed");
    const announced = feed.announce(["t1"], t.signal);
    await pass();
    await acknowledge();
    await announced;
    assert.equal(nodes.filter(({ table }) => table.endpoints.get("t1")?.serving).length, recipients);
    assert.equal(nodes.filter(({ table }) => table.sequence > 1).length, recipients);
    assert.ok(mock.callCount() >= recipients && mock.callCount() <= 10 * recipients, `${mock.callCount()} checks`);
  });

test("a stop waits for a node whose first table from a new leader is still queued", async (t) => {
  const { clock, pass, start, store } = await cluster(t, 1);
  await start("t1", "app");
  const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: t.signal });
  const first = feed.table("n0", t.signal).next();
  let late: readonly string[] | undefined;
  const withdrawn = feed.withdraw("t1", t.signal).then((ids) => (late = ids));
  await pass(1_000);
  assert.equal(late, undefined);
  feed.acknowledge("n0", (await first).value?.resultsIn ?? 0);
  assert.deepEqual(await withdrawn, []);
});

test("the time in the send queue does not count against a node", async (t) => {
  const { feed, pass, start } = await cluster(t, 100);
  await start("t1", "app");
  let late: readonly string[] | undefined;
  void feed.untilKnown(["endpoint/t1"], t.signal).then((ids) => (late = ids));
  await pass(3_249);
  assert.equal(late, undefined);
  await pass(1);
  assert.deepEqual(late, ["n0"]);
});

test("a node that registers with a new leader costs the other nodes nothing", async (t) => {
  const { pass, start, store } = await cluster(t, 5);
  await start("t1", "ingress");
  const { mock } = t.mock.method(NetworkCatalog.prototype, "entryFor");
  const become = async (state: NodeStatus_State) => {
    const node = store.view().nodes.get("n0") ?? assert.fail();
    await store.update((tx) => tx.nodes.update({ ...node, status: { ...node.status, state } }));
    await pass();
  };
  await become(NodeStatus_State.UNKNOWN);
  await become(NodeStatus_State.READY);
  assert.equal(mock.callCount(), 0);
  await become(NodeStatus_State.DOWN);
  assert.ok(mock.callCount() >= 5);
});

test("the send queue yields between slices, keeps the order, and delays no message for more than 2 s", async () => {
  const clock = new ManualClock();
  // Even a sleep of no time waits for the test here, so that the first slice can be counted.
  clock.sleep = (ms) => new Promise((resolve) => void clock.after(ms, resolve));
  const queue = new SendQueue(clock);
  const all = Array.from({ length: 4_000 }, (_, index) => index);
  const sent: number[] = [];
  for (const index of all) void queue.turn(new AbortController().signal).then(() => sent.push(index));
  await settled();
  assert.equal(sent.length, 10);
  await clock.advance(1_000);
  assert.ok(Math.abs(sent.length - 2_400) <= 1, `${sent.length} messages`);
  await clock.advance(1_005);
  assert.deepEqual(sent, all);
});
