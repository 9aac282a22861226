// Tests host probing in the dispatcher. A node whose host is dead is marked down long before its heartbeat times out,
// but a node whose daemon alone is dead is not.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Dispatcher } from "../../../../../manager/mechanisms/dispatcher/dispatcher.ts";
import type { HostProbe } from "../../../../../manager/mechanisms/dispatcher/liveness/host-watch.ts";
import { ResponsiveHosts } from "../../../../../manager/mechanisms/dispatcher/liveness/responsive-hosts.ts";
import { StreamBroker } from "../../../../../manager/mechanisms/dispatcher/stream-broker.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NodeDescription, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

const NODES = ["leader", "n1", "n2", "n3"];

class World {
  readonly clock = new ManualClock();
  readonly store: Store = memoryStore(this.clock);
  readonly asked = new Set<string>();
  /** Hosts without power, by address. */
  readonly dark = new Set<string>();
  /** Nodes whose daemon sends nothing. */
  readonly mute = new Set<string>();
  readonly #stop = new AbortController();
  readonly #sessions = new Map<string, AbortController>();
  readonly #probe: HostProbe = async (addr, { timeoutMs, signal }) => {
    this.asked.add(addr);
    const isDark = this.dark.has(addr);
    await this.clock.sleep(isDark ? timeoutMs : 1, signal);
    return isDark ? "silent" : "answered";
  };
  readonly #responsive = new ResponsiveHosts({
    store: this.store,
    clock: this.clock,
    probe: this.#probe,
    ownNodeId: "leader",
  });
  readonly #dispatcher = this.#makeDispatcher();
  #running: Promise<void> | undefined;

  async start(): Promise<void> {
    await addCluster(this.store);
    for (const id of NODES) await addNode(this.store, id);
    this.#running = this.#dispatcher.run(this.#stop.signal);
    await settled();
    for (const id of NODES) await this.register(id);
  }

  /** Stores the nodes as ready, as an earlier leader did, and probes them as a follower. */
  async follow(): Promise<void> {
    await addCluster(this.store);
    for (const id of NODES)
      await addNode(this.store, id, { status: { state: NodeStatus_State.READY, message: "", addr: addrOf(id) } });
    this.#responsive.run(this.#stop.signal).catch(() => undefined);
    await this.clock.advance(1_000);
  }

  async lead(registering: readonly string[]): Promise<void> {
    this.#running = this.#dispatcher.run(this.#stop.signal);
    await this.clock.advance(200);
    for (const id of registering) await this.register(id);
  }

  async register(nodeId: string): Promise<void> {
    const abort = new AbortController();
    this.#sessions.set(nodeId, abort);
    const context = this.#context(nodeId, abort.signal);
    const request = { description: { ...NodeDescription.create(), hostname: nodeId }, sessionId: "" };
    const messages = this.#dispatcher.handlers.session(request, context)[Symbol.asyncIterator]();
    const first = await messages.next();
    assert.ok(first.done !== true);
    const { sessionId } = first.value;
    const beat = (): void => {
      if (abort.signal.aborted || this.#stop.signal.aborted) return;
      this.clock.after(2_000, beat);
      if (this.mute.has(nodeId) || this.dark.has(addrOf(nodeId))) return;
      Promise.resolve(this.#dispatcher.handlers.heartbeat({ sessionId }, context)).catch(() => undefined);
    };
    beat();
    messages.next().catch(() => undefined);
  }

  /** Closes the connection of the node's session. */
  async disconnect(nodeId: string): Promise<void> {
    this.#sessions.get(nodeId)?.abort(new SwarmError("Cancelled", "the connection ended"));
    await settled();
  }

  state(nodeId: string): NodeStatus_State | undefined {
    return this.store.view().nodes.get(nodeId)?.status.state;
  }

  /** Returns the milliseconds until the node is down. */
  async untilDown(nodeId: string): Promise<number> {
    for (let ms = 0; ms < 30_000; ms += 100) {
      if (this.state(nodeId) === NodeStatus_State.DOWN) return ms;
      await this.clock.advance(100);
    }
    return assert.fail(`${nodeId} is not down`);
  }

  async finish(): Promise<void> {
    this.#stop.abort(new SwarmError("Cancelled", "the test is over"));
    for (const session of this.#sessions.values()) session.abort();
    await this.#running;
  }

  #context(nodeId: string, signal: AbortSignal): CallContext {
    const addr = `${addrOf(nodeId)}:40000`;
    return { caller: { kind: "node", nodeId, role: "worker", clusterId: "c1", addr }, signal };
  }

  #makeDispatcher(): Dispatcher {
    const random = seededRandom(11);
    const { clock, store } = this;
    return new Dispatcher({
      store,
      clock,
      random,
      logger: silentLogger,
      streams: new StreamBroker({ clock, random }),
      hosts: { ownNodeId: "leader", probe: this.#probe, responsive: this.#responsive },
    });
  }
}

function addrOf(nodeId: string): string {
  return `10.0.0.${NODES.indexOf(nodeId) + 1}`;
}

test("a node whose host lost power is down within six seconds, with the reason, and comes back when it registers", async () => {
  const w = new World();
  await w.start();
  await w.clock.advance(10_000);
  w.dark.add(addrOf("n2"));
  const ms = await w.untilDown("n2");
  assert.ok(ms >= 4_500 && ms <= 6_000, `${ms} ms`);
  const { message, downAtMs } = w.store.view().nodes.get("n2")?.status ?? {};
  assert.equal(message, "the host has not responded for 4.5 s");
  assert.ok(downAtMs !== undefined);
  for (const id of ["leader", "n1", "n3"]) assert.equal(w.state(id), NodeStatus_State.READY);
  w.dark.clear();
  await w.register("n2");
  assert.equal(w.state("n2"), NodeStatus_State.READY);
  await w.clock.advance(20_000);
  assert.equal(w.state("n2"), NodeStatus_State.READY);
  await w.finish();
});

test("a dead daemon on a live host gets the full three heartbeats, because its containers keep running", async () => {
  const w = new World();
  await w.start();
  await w.clock.advance(5_000);
  w.mute.add("n1");
  await w.disconnect("n1");
  const ms = await w.untilDown("n1");
  assert.ok(ms >= 11_000, `${ms} ms`);
  assert.equal(w.store.view().nodes.get("n1")?.status.message, "heartbeat failure");
  await w.finish();
});

test("a three-second stall or link loss marks no node down", async () => {
  const w = new World();
  await w.start();
  await w.clock.advance(5_000);
  for (let round = 0; round < 10; round += 1) {
    w.dark.add(addrOf("n3"));
    await w.clock.advance(3_000);
    assert.equal(w.state("n3"), NodeStatus_State.READY);
    w.dark.clear();
    await w.clock.advance(4_000 + round * 77);
    assert.equal(w.state("n3"), NodeStatus_State.READY);
  }
  await w.finish();
});

test("a manager cut off from all nodes relies on heartbeats, and never probes its own host", async () => {
  const w = new World();
  await w.start();
  await w.clock.advance(5_000);
  for (const id of ["n1", "n2", "n3"]) w.dark.add(addrOf(id));
  await w.clock.advance(9_000);
  for (const id of NODES) assert.equal(w.state(id), NodeStatus_State.READY);
  assert.ok(!w.asked.has(addrOf("leader")));
  await w.finish();
});

test("a new leader needs five seconds for the hosts that died before its election", async () => {
  const w = new World();
  await w.follow();
  // The follower's next probes fail, just before the election.
  await w.clock.advance(29_000);
  for (const id of ["n1", "n2"]) w.dark.add(addrOf(id));
  await w.clock.advance(2_000);
  await w.lead(["leader"]);
  assert.ok((await w.untilDown("n1")) <= 4_500);
  assert.ok((await w.untilDown("n2")) <= 500);
  assert.equal(w.store.view().nodes.get("n1")?.status.hostAnswers, undefined);
  assert.equal(w.state("n3"), NodeStatus_State.UNKNOWN);
  await w.finish();
});

test("a new leader waits for a paused daemon, a host behind a firewall and one with a short outage", async () => {
  const w = new World();
  w.dark.add(addrOf("n2"));
  await w.follow();
  w.dark.add(addrOf("n3"));
  await w.lead(["leader"]);
  await w.clock.advance(3_000);
  w.dark.delete(addrOf("n3"));
  await w.clock.advance(20_000);
  for (const id of ["n1", "n2", "n3"]) assert.equal(w.state(id), NodeStatus_State.UNKNOWN);
  await w.finish();
});

test("a new leader waits for a host that stopped responding to probes while its node stayed ready", async () => {
  const w = new World();
  await w.follow();
  w.dark.add(addrOf("n1"));
  await w.clock.advance(65_000);
  await w.lead(["leader"]);
  await w.clock.advance(10_000);
  assert.equal(w.state("n1"), NodeStatus_State.UNKNOWN);
  await w.finish();
});
