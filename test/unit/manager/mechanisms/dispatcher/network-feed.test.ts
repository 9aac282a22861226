// Tests the network table feed. Applying its messages always gives the table that a new subscriber would get, and a
// removed task is gone from every node that acknowledged the removal.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../support/fast-check.ts";
import { HeldTable } from "../../../../../agent/held-table.ts";
import { NetworkTableCopy } from "../../../../../agent/network/table/table.ts";
import { NetworkCatalog } from "../../../../../manager/mechanisms/dispatcher/network/catalog.ts";
import { CachingNetworksService } from "../../../../../manager/mechanisms/dispatcher/network/encoding.ts";
import { NetworkFeed } from "../../../../../manager/mechanisms/dispatcher/network/feed.ts";
import { NetworkSubscription } from "../../../../../manager/mechanisms/dispatcher/network/subscription.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import type { WriteTx } from "../../../../../manager/persistence/store/tx.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { NetworkTableMessage } from "../../../../../proto/gen/networks.ts";
import { Network, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NetworkAttachmentConfig, NetworkSpec, PortConfig } from "../../../../../proto/gen/specs.ts";
import { normalizeNetwork } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import {
  addCluster,
  addNode,
  addService,
  addTask,
  memoryStore,
  webSpec,
} from "../../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

const NODES = ["n1", "n2", "n3"];
const NETWORKS = ["ingress", "front", "back"];
const STATES = [TaskState.ASSIGNED, TaskState.STARTING, TaskState.RUNNING, TaskState.SHUTDOWN];

async function prepared(): Promise<{ readonly store: Store; readonly clock: ManualClock }> {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  await addCluster(store);
  for (const id of NODES) await addNode(store, id);
  for (const id of NETWORKS) await addNetwork(store, id);
  for (const id of ["s1", "s2"]) await addService(store, id);
  return { store, clock };
}

async function addNetwork(store: Store, id: string): Promise<void> {
  const spec = { ...NetworkSpec.create(), name: id, driver: "overlay", ingress: id === "ingress" };
  await store.update((tx) => tx.networks.create(normalizeNetwork({ ...Network.create(), id, spec })));
}

/** Reads all pending messages. */
function follow(subscription: NetworkSubscription, table: NetworkTableCopy): void {
  for (let message = subscription.next(); message !== undefined; message = subscription.next())
    table.take(NetworkTableMessage.decode(NetworkTableMessage.encode(message).finish()));
}

function rowsOf(table: NetworkTableCopy): unknown {
  const sorted = (rows: ReadonlyMap<string, unknown>): unknown => [...rows].sort(([a], [b]) => (a < b ? -1 : 1));
  return [table.networks, table.nodes, table.services, table.endpoints].map(sorted);
}

type Step = (tx: WriteTx) => void;

const networkIds = fc.subarray(NETWORKS);
const nodeId = fc.constantFrom(...NODES);
const taskId = fc.constantFrom("t1", "t2", "t3", "t4", "t5");

const steps: fc.Arbitrary<Step> = fc.oneof(
  fc.tuple(taskId, nodeId, networkIds, fc.constantFrom(...STATES)).map(([id, node, networks, state]): Step => (tx) => {
    const before = tx.tasks.get(id);
    const attached = networks.map((networkId) => ({ networkId, addresses: [`10.0.0.${id.slice(1)}/24`] }));
    if (before === undefined) return;
    if (state > before.status.state)
      tx.tasks.update({ ...before, networks: attached, nodeId: node, status: { ...before.status, state } });
    else if (before.status.state === TaskState.SHUTDOWN) tx.tasks.remove(id);
  }),
  fc.tuple(nodeId, fc.constantFrom(NodeStatus_State.READY, NodeStatus_State.DOWN)).map(([id, state]): Step => (tx) => {
    const node = tx.nodes.get(id);
    if (node !== undefined) tx.nodes.update({ ...node, status: { ...node.status, state } });
  }),
  fc.tuple(nodeId, fc.constantFrom(1_500, 1_400)).map(([id, mtu]): Step => (tx) => {
    const node = tx.nodes.get(id);
    const dataPath = { addr: "", mtu, subnets: [] };
    if (node !== undefined) tx.nodes.update({ ...node, description: { ...node.description, dataPath } });
  }),
  fc.tuple(fc.constantFrom("s1", "s2"), networkIds, fc.boolean()).map(([id, targets, published]): Step => (tx) => {
    const service = tx.services.get(id);
    if (service === undefined) return;
    const networks = targets.map((target) => ({ ...NetworkAttachmentConfig.create(), target }));
    const spec = { ...webSpec(), task: { ...webSpec().task, networks } };
    const ports = published ? [{ ...PortConfig.create(), targetPort: 80, publishedPort: 8_080 }] : [];
    tx.services.update({ ...service, spec, endpoint: { virtualAddresses: [], ports } });
  }),
);

test("a node that applied every change has the same table as a new subscriber", async () => {
  const property = fc.property(fc.array(fc.tuple(steps, nodeId, taskId), { maxLength: 80 }), async (run) => {
    const { store } = await prepared();
    for (const id of ["t1", "t2", "t3", "t4", "t5"]) await addTask(store, id, { state: TaskState.NEW, nodeId: "" });
    const catalog = new NetworkCatalog(() => store.view());
    const followers = new Map(
      NODES.map((id) => [id, { subscription: new NetworkSubscription(id, catalog), table: new NetworkTableCopy() }]),
    );
    store.subscribe(({ events }) => {
      for (const { keys, nodeIds } of catalog.observe(events))
        for (const [id, { subscription }] of followers)
          if (nodeIds === "all" || nodeIds.has(id)) subscription.mark(keys);
    });
    for (const [step, reader, id] of run) {
      if (store.view().tasks.get(id) === undefined) await addTask(store, id, { state: TaskState.NEW, nodeId: "" });
      await store.update(step);
      const follower = followers.get(reader);
      if (follower !== undefined) follow(follower.subscription, follower.table);
    }
    for (const [id, { subscription, table }] of followers) {
      follow(subscription, table);
      const fresh = new NetworkTableCopy();
      follow(new NetworkSubscription(id, new NetworkCatalog(() => store.view())), fresh);
      assert.deepEqual(rowsOf(table), rowsOf(fresh), `node ${id}`);
    }
  });
  await fc.assert(property, { numRuns: 150 });
});

test("nodes that share the feed's entries get their own tables, however late they read or connect", async () => {
  const turn = fc.tuple(fc.array(steps, { maxLength: 4 }), nodeId, fc.constantFrom("read", "read", "reconnect"));
  const property = fc.property(fc.array(turn, { maxLength: 25, size: "max" }), async (run) => {
    const { clock, store } = await prepared();
    const stop = new AbortController();
    const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: stop.signal });
    store.subscribe((commit) => feed.observe(commit));
    const connect = (id: string) => {
      const [table, ended] = [new NetworkTableCopy(), new AbortController()];
      const stream = feed.table(id, AbortSignal.any([stop.signal, ended.signal]));
      const read = () =>
        void stream.next().then(
          ({ value }) =>
            value && table.take(NetworkTableMessage.decode(CachingNetworksService.table.responseSerialize(value))),
          () => undefined,
        );
      return { table, ended, read };
    };
    const nodes = new Map(NODES.map((id) => [id, connect(id)]));
    for (const [batch, id, action] of run) {
      for (const task of ["t1", "t2", "t3", "t4", "t5"])
        if (store.view().tasks.get(task) === undefined)
          await addTask(store, task, { state: TaskState.NEW, nodeId: "" });
      await store.update((tx) => batch.forEach((step) => step(tx)));
      if (action === "reconnect") {
        nodes.get(id)?.ended.abort();
        nodes.set(id, connect(id));
      }
      nodes.get(id)?.read();
      await clock.advance(500);
    }
    for (const [id, { read, table }] of nodes) {
      read();
      await settled();
      await clock.advance(1_100);
      const fresh = new NetworkTableCopy();
      follow(new NetworkSubscription(id, new NetworkCatalog(() => store.view())), fresh);
      assert.deepEqual(rowsOf(table), rowsOf(fresh), `node ${id}`);
    }
    stop.abort();
  });
  await fc.assert(property, { numRuns: 50 });
});

/** Reads the first table of a new stream, as a node that holds `table`. Returns the number of entries that were sent. */
async function resume(feed: NetworkFeed, id: string, table: NetworkTableCopy): Promise<number> {
  const held = new HeldTable(table);
  const stream = feed.table(id, new AbortController().signal, held.digests.words);
  const { value } = await stream.next();
  await stream.return();
  assert.ok(value !== undefined);
  table.take(held.fillIn(NetworkTableMessage.decode(CachingNetworksService.table.responseSerialize(value))));
  return value.changes.length;
}

test("a node that resumes gets the same table as a new one, from its leader or the next", async (t) => {
  const turn = fc.tuple(fc.array(steps, { maxLength: 6 }), nodeId, fc.boolean());
  let partial = 0;
  const property = fc.property(fc.array(turn, { maxLength: 12, size: "max" }), async (run) => {
    const { clock, store } = await prepared();
    for (let index = 0; index < 60; index += 1) await addNode(store, `idle-${index}`);
    const lead = () => new NetworkFeed({ store, clock, logger: silentLogger, signal: t.signal });
    let feed = lead();
    store.subscribe((commit) => feed.observe(commit));
    const tables = new Map(NODES.map((id) => [id, new NetworkTableCopy()]));
    for (const [batch, id, isElection] of run) {
      for (const task of ["t1", "t2", "t3", "t4", "t5"])
        if (store.view().tasks.get(task) === undefined)
          await addTask(store, task, { state: TaskState.NEW, nodeId: "" });
      await store.update((tx) => batch.forEach((step) => step(tx)));
      if (isElection) feed = lead();
      const table = tables.get(id) ?? assert.fail();
      const sent = await resume(feed, id, table);
      if (sent > 0 && sent < table.nodes.size) partial += 1;
      const fresh = new NetworkTableCopy();
      follow(new NetworkSubscription(id, new NetworkCatalog(() => store.view())), fresh);
      assert.deepEqual(rowsOf(table), rowsOf(fresh));
      assert.equal(await resume(lead(), id, table), 0, "an unchanged table is not sent again");
    }
  });
  await fc.assert(property, { numRuns: 25 });
  assert.ok(partial > 10, `${partial} tables were sent in part`);
});

test("an entry that a node kept is withdrawn and removed like one that was sent", async (t) => {
  const { clock, store } = await prepared();
  await addTask(store, "t1", { networks: [{ networkId: "front", addresses: ["10.0.0.1/24"] }] });
  const lead = () => new NetworkFeed({ store, clock, logger: silentLogger, signal: t.signal });
  const table = new NetworkTableCopy();
  await resume(lead(), "n1", table);
  const feed = lead();
  store.subscribe((commit) => feed.observe(commit));
  const held = new HeldTable(table);
  const stream = feed.table("n1", t.signal, held.digests.words);
  const read = async () => table.take(held.fillIn((await stream.next()).value ?? assert.fail()));
  await read();
  feed.acknowledge("n1", table.sequence);
  let late: readonly string[] | undefined;
  void feed.withdraw("t1", t.signal).then((ids) => (late = ids));
  await read();
  assert.equal(table.endpoints.get("t1")?.serving, false);
  await settled();
  assert.equal(late, undefined, "the task may not stop before the node has acknowledged");
  feed.acknowledge("n1", table.sequence);
  await settled();
  assert.deepEqual(late, []);
  await store.update((tx) => tx.tasks.remove("t1"));
  await read();
  assert.deepEqual([table.endpoints.size, [...table.networks.keys()]], [0, ["ingress"]]);
});

test("digests of an impossible length get the whole table", async (t) => {
  const { clock, store } = await prepared();
  const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: t.signal });
  for (const length of [3, 1_000_000]) {
    const { value } = await feed.table("n1", t.signal, Array(length).fill(0)).next();
    assert.deepEqual([value?.held, value?.changes.length], [undefined, NODES.length + 1]);
  }
});

test("a node receives its tasks' networks, all nodes and the ingress network", async () => {
  const { store } = await prepared();
  await addTask(store, "t1", { nodeId: "n1", networks: [{ networkId: "front", addresses: ["10.0.0.2/24"] }] });
  await addTask(store, "t2", { nodeId: "n2", networks: [{ networkId: "front", addresses: ["10.0.0.3/24"] }] });
  await addTask(store, "t3", { nodeId: "n3", networks: [{ networkId: "back", addresses: ["10.1.0.2/24"] }] });
  const table = new NetworkTableCopy();
  follow(new NetworkSubscription("n1", new NetworkCatalog(() => store.view())), table);
  assert.deepEqual([...table.networks.keys()].sort(), ["front", "ingress"]);
  assert.deepEqual([...table.nodes.keys()].sort(), NODES);
  assert.deepEqual([...table.endpoints.keys()].sort(), ["t1", "t2"]);
  assert.equal(table.endpoints.get("t2")?.serving, true);
  assert.equal(table.networks.get("front")?.mtu, 1_450);
});

test("a table that spans several messages is applied atomically", () => {
  const table = new NetworkTableCopy();
  const node = (id: string): NetworkTableMessage["changes"][number] => ({
    action: 0,
    item: {
      $case: "node",
      value: { id, hostname: id, dataPathAddr: "", ingressAddresses: [], networkIsolation: false, dataPathPort: 4_789 },
    },
  });
  const base = { complete: true, appliesTo: 0, more: false };
  table.take({ ...base, resultsIn: 1, changes: [node("old")] });
  assert.equal(table.take({ ...base, resultsIn: 1, changes: [node("a")], more: true }), undefined);
  assert.deepEqual([...table.nodes.keys()], ["old"]);
  const changes = table.take({ complete: false, appliesTo: 1, resultsIn: 2, changes: [node("b")], more: false });
  assert.deepEqual([...(changes?.nodes ?? [])].sort(), ["a", "b", "old"]);
  assert.deepEqual([...table.nodes.keys()].sort(), ["a", "b"]);
  assert.throws(() => table.take({ complete: false, appliesTo: 7, resultsIn: 8, changes: [], more: false }), {
    code: "OutOfSequence",
  });
});

test("a task is withdrawn once every connected node confirms, and a node that has not is named", async () => {
  const { store, clock } = await prepared();
  const networks = [{ networkId: "front", addresses: ["10.0.0.2/24"] }];
  await addTask(store, "t1", { nodeId: "n1", networks });
  await addTask(store, "t2", { nodeId: "n2", networks });
  const stop = new AbortController();
  const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: stop.signal });
  const heard = new Map<string, NetworkTableMessage[]>();
  const readers = ["n1", "n2"].map(async (id) => {
    for await (const message of feed.table(id, stop.signal)) heard.set(id, [...(heard.get(id) ?? []), message]);
  });
  await settled(8);
  const last = (id: string): NetworkTableMessage | undefined => heard.get(id)?.at(-1);
  for (const id of ["n1", "n2"]) feed.acknowledge(id, last(id)?.resultsIn ?? 0);
  let answer: readonly string[] | undefined;
  const withdrawn = feed.withdraw("t1", stop.signal).then((left) => (answer = left));
  await settled(8);
  const [change] = last("n2")?.changes ?? [];
  assert.equal(change?.item?.$case === "endpoint" && change.item.value.serving, false);
  feed.acknowledge("n1", last("n1")?.resultsIn ?? 0);
  await settled(8);
  assert.equal(answer, undefined, "n2 has not confirmed");
  feed.acknowledge("n2", last("n2")?.resultsIn ?? 0);
  await withdrawn;
  assert.deepEqual(answer, []);
  const second = feed.withdraw("t2", stop.signal).then((left) => (answer = left));
  await settled(8);
  feed.acknowledge("n2", last("n2")?.resultsIn ?? 0);
  await clock.advance(20_100);
  await second;
  assert.deepEqual(answer, ["n1"]);
  stop.abort(new SwarmError("Cancelled", "the test is over"));
  await Promise.allSettled(readers);
  assert.equal(clock.pending, 0);
});

test("a stop waits 20 s for a slow node while other tasks run, but not twice, and not for the last task", async () => {
  const { store, clock } = await prepared();
  const networks = [{ networkId: "front", addresses: ["10.0.0.2/24"] }];
  for (const id of ["t1", "t2", "t3", "t4"]) await addTask(store, id, { nodeId: "n1", networks });
  await addTask(store, "only", { nodeId: "n1", serviceId: "s2", networks });
  const stop = new AbortController();
  const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: stop.signal });
  let sequence = 0;
  const reader = (async () => {
    for await (const message of feed.table("n1", stop.signal)) sequence = message.resultsIn;
  })();
  const secondsToWithdraw = async (taskId: string, confirmsAfter = Infinity): Promise<number> => {
    const answers: unknown[] = [];
    void feed.withdraw(taskId, stop.signal).then((late) => answers.push(late));
    for (let seconds = 0; seconds < 60; seconds++) {
      if (seconds === confirmsAfter) feed.acknowledge("n1", sequence);
      await settled(8);
      if (answers.length > 0) return seconds;
      await clock.advance(1_000);
    }
    return Infinity;
  };
  await settled(8);
  assert.equal(await secondsToWithdraw("only"), 3);
  assert.equal(await secondsToWithdraw("t1"), 20);
  assert.equal(await secondsToWithdraw("t2"), 3);
  feed.acknowledge("n1", sequence);
  assert.equal(await secondsToWithdraw("t3", 12), 12);
  stop.abort(new SwarmError("Cancelled", "the test is over"));
  await Promise.allSettled([reader]);
});

test("a stop waits for a node that reconnects, and 3 s for one that does not", async () => {
  const { store, clock } = await prepared();
  const networks = [{ networkId: "front", addresses: ["10.0.0.2/24"] }];
  for (const id of ["t1", "t2", "t3", "t4"]) await addTask(store, id, { nodeId: "n1", networks });
  const stop = new AbortController();
  const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: stop.signal });
  const connect = async () => {
    const stream = feed.table("n1", stop.signal);
    const { value } = await stream.next();
    return { confirm: () => feed.acknowledge("n1", value?.resultsIn ?? 0), end: () => stream.return() };
  };
  const stopped: string[] = [];
  const withdraw = (id: string) => void feed.withdraw(id, stop.signal).then(() => stopped.push(id));
  const stoppedAfter = async (ms: number) => {
    await settled(8);
    await clock.advance(ms);
    await settled(8);
    return stopped;
  };

  const first = await connect();
  first.confirm();
  withdraw("t1");
  await first.end();
  withdraw("t2");
  assert.deepEqual(await stoppedAfter(2_000), []);
  await (await connect()).end();
  const third = await connect();
  assert.deepEqual(await stoppedAfter(5_000), [], "the new table is sent, but not applied");
  third.confirm();
  assert.deepEqual(await stoppedAfter(0), ["t1", "t2"]);

  withdraw("t3");
  assert.deepEqual(await stoppedAfter(4_000), ["t1", "t2"]);
  await third.end();
  assert.deepEqual(await stoppedAfter(2_900), ["t1", "t2"]);
  assert.deepEqual(await stoppedAfter(100), ["t1", "t2", "t3"]);
  assert.equal(clock.pending, 0);
});

test("a task counts as running once every responsive node confirms that it routes to the task", async () => {
  const { store, clock } = await prepared();
  const networks = [{ networkId: "front", addresses: ["10.0.0.2/24"] }];
  for (const [index, id] of NODES.entries())
    await addTask(store, `t${index + 1}`, { nodeId: id, networks, state: TaskState.STARTING });
  const stop = new AbortController();
  const feed = new NetworkFeed({ store, clock, logger: silentLogger, signal: stop.signal });
  const heard = new Map<string, NetworkTableMessage>();
  const readers = ["n1", "n2"].map(async (id) => {
    for await (const message of feed.table(id, stop.signal)) heard.set(id, message);
  });
  const confirm = (id: string): void => feed.acknowledge(id, heard.get(id)?.resultsIn ?? 0);
  await settled(8);
  for (const id of ["n1", "n2"]) confirm(id);
  let done = 0;
  const announce = async (...ids: readonly string[]): Promise<void> => {
    await feed.announce(ids, stop.signal);
    done += 1;
  };
  const first = announce("t1");
  await settled(8);
  const [change] = heard.get("n2")?.changes ?? [];
  assert.equal(change?.item?.$case === "endpoint" && change.item.value.serving, true);
  confirm("n1");
  await settled(8);
  assert.equal(done, 0, "n2 has not confirmed");
  confirm("n2");
  await first;
  // Storing the running state causes no new message and no wait.
  const before = heard.get("n1")?.resultsIn;
  await store.update((tx) => {
    const task = tx.tasks.get("t1") ?? assert.fail();
    tx.tasks.update({ ...task, status: { ...task.status, state: TaskState.RUNNING } });
  });
  await announce("t1");
  assert.equal(heard.get("n1")?.resultsIn, before);
  const second = announce("t2");
  await settled(8);
  confirm("n1");
  await clock.advance(3_100);
  await second;
  const third = announce("t3");
  await settled(8);
  confirm("n1");
  await third;
  assert.equal(done, 4, "who was waited for in vain is not waited for again");
  stop.abort(new SwarmError("Cancelled", "the test is over"));
  await Promise.allSettled(readers);
  assert.equal(clock.pending, 0);
});
