// Tests a new leader at which many nodes register.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Dispatcher } from "../../../../../manager/mechanisms/dispatcher/dispatcher.ts";
import { RegistrationQueue } from "../../../../../manager/mechanisms/dispatcher/registration-queue.ts";
import { StreamBroker } from "../../../../../manager/mechanisms/dispatcher/stream-broker.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NodeDescription, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

const NODES = Array.from({ length: 40 }, (_, index) => `n${index}`);
const { DOWN, UNKNOWN } = NodeStatus_State;

async function newLeader(t: TestContext, nodeIds = NODES) {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const store = memoryStore(clock);
  await addCluster(store);
  for (const id of [...nodeIds, "silent"]) await addNode(store, id);
  const dispatcher = new Dispatcher({ store, clock, random, logger, streams: new StreamBroker({ clock, random }) });
  const running = dispatcher.run(stop.signal);
  const stepDown = (): Promise<void> => {
    stop.abort();
    return running;
  };
  t.after(stepDown);
  await settled();
  const sessionIds = new Map<string, string>();
  const open = (nodeId: string, sessionId: string): Promise<string> => {
    const caller = { kind: "node", nodeId, role: "worker", clusterId: "c1", addr: "10.0.0.1:4000" } as const;
    const request = { description: NodeDescription.create({ hostname: nodeId }), sessionId };
    const messages = dispatcher.handlers.session(request, { caller, signal: new AbortController().signal });
    return messages[Symbol.asyncIterator]()
      .next()
      .then((first) => {
        if (first.done !== true) sessionIds.set(nodeId, first.value.sessionId);
        return "registered";
      }, String);
  };
  const register = (nodeId: string) => open(nodeId, "");
  const resume = (nodeId: string) => open(nodeId, sessionIds.get(nodeId) ?? assert.fail(nodeId));
  /** Registers one of the first `nodes` nodes each second. */
  const trickle = async (seconds: number, nodes: number): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) {
      void register(`n${second % nodes}`);
      await clock.advance(1_000);
    }
  };
  return { clock, register, resume, stepDown, trickle, state: () => store.view().nodes.get("silent")?.status.state };
}

test("a node is not marked down until the others have stopped arriving", async (t) => {
  const { clock, state, trickle } = await newLeader(t);
  await trickle(60, 40);
  assert.equal(state(), UNKNOWN);
  await clock.advance(12_000);
  assert.equal(state(), DOWN);
});

test("arrivals postpone a heartbeat failure by about three minutes at most", async (t) => {
  const { state, trickle } = await newLeader(t);
  await trickle(200, 40);
  assert.equal(state(), UNKNOWN);
  await trickle(20, 40);
  assert.equal(state(), DOWN);
});

test("a few nodes that keep reconnecting postpone nothing", async (t) => {
  const { state, trickle } = await newLeader(t);
  await trickle(34, 9);
  assert.equal(state(), DOWN);
});

test("queued registrations fail when the leader steps down", async (t) => {
  const { clock, register, stepDown } = await newLeader(t);
  const results = NODES.map(register);
  await settled();
  await stepDown();
  await clock.advance(1_000);
  assert.deepEqual((await Promise.all(results)).slice(25), Array(15).fill("SwarmError: the manager is stopping"));
});

test("after a burst, nodes are admitted one at a time, newest first, without those that gave up", async () => {
  const clock = new ManualClock();
  const queue = new RegistrationQueue(clock);
  const admitted: number[] = [];
  const calls = Array.from({ length: 29 }, () => new AbortController());
  const turns = Promise.allSettled(
    calls.map(({ signal }, at) => queue.turn(`n${at}`, signal).then(() => admitted.push(at))),
  );
  calls[27]?.abort();
  await settled();
  assert.equal(admitted.splice(0).length, 25);
  await clock.advance(20);
  assert.deepEqual(admitted, [28, 26]);
  await clock.advance(10);
  await turns;
  assert.deepEqual(admitted, [28, 26, 25]);
});

test("a node's newer registration replaces its queued one", async (t) => {
  const { clock, register } = await newLeader(t);
  const results = [...NODES, "n30"].map(register);
  await clock.advance(1_000);
  assert.equal(await results[30], "SwarmError: the node registered again");
  assert.equal(await results.at(-1), "registered");
});

test("among 1,000 nodes, an agent that waits 62 s for the old leader is not marked down", async (t) => {
  const { clock, state } = await newLeader(
    t,
    Array.from({ length: 999 }, (_, index) => `n${index}`),
  );
  await clock.advance(80_000);
  assert.equal(state(), UNKNOWN);
  await clock.advance(25_000);
  assert.equal(state(), DOWN);
});

test("resuming a session neither waits in the queue nor postpones heartbeat failures", async (t) => {
  const { clock, register, resume, state } = await newLeader(t);
  void Promise.all(NODES.map(register));
  await clock.advance(10_000);
  for (let round = 0; round < 3; round += 1) {
    const results = Promise.all(NODES.map(resume));
    await clock.advance(120);
    assert.deepEqual(await Promise.race([results, settled()]), Array(40).fill("registered"));
    await clock.advance(8_000);
  }
  assert.equal(state(), DOWN);
});

test("among 1,000 nodes, an agent has a whole registration timeout after the others have arrived", async (t) => {
  const { clock, state, trickle } = await newLeader(
    t,
    Array.from({ length: 999 }, (_, index) => `n${index}`),
  );
  await trickle(70, 70);
  await clock.advance(62_000);
  assert.equal(state(), UNKNOWN);
  await clock.advance(10_000);
  assert.equal(state(), DOWN);
});
