// Tests host probes with a fake clock: which hosts are declared down early and which are not.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type HostAnswer, HostWatch } from "../../../../../manager/mechanisms/dispatcher/liveness/host-watch.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

interface World {
  readonly clock: ManualClock;
  readonly watch: HostWatch;
  /** Addresses that answer. */
  readonly alive: Set<string>;
  readonly dead: string[];
  readonly asked: string[];
  readonly atOnceMax: () => number;
  readonly finish: () => Promise<void>;
}

function world(hosts: readonly string[]): World {
  const clock = new ManualClock();
  const alive = new Set(hosts);
  const dead: string[] = [];
  const asked: string[] = [];
  let atOnce = 0;
  let atOnceMax = 0;
  const probe = async (
    addr: string,
    { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<HostAnswer> => {
    asked.push(addr);
    atOnce += 1;
    atOnceMax = Math.max(atOnceMax, atOnce);
    try {
      const answers = alive.has(addr);
      await clock.sleep(answers ? 1 : timeoutMs, signal);
      return answers ? "answered" : "silent";
    } finally {
      atOnce -= 1;
    }
  };
  const watch = new HostWatch({ clock, probe, onDead: (nodeId) => dead.push(nodeId) });
  const stop = new AbortController();
  const running = watch.run(stop.signal);
  for (const host of hosts) watch.follow(host, host);
  const finish = async (): Promise<void> => {
    stop.abort(new Error("the test is over"));
    await running;
    assert.equal(clock.pending, 0, "no timer is left");
  };
  return { clock, watch, alive, dead, asked, atOnceMax: () => atOnceMax, finish };
}

/** Advances time in small steps until the condition holds. Returns the elapsed milliseconds. */
async function until(clock: ManualClock, condition: () => boolean): Promise<number> {
  let ms = 0;
  for (; !condition() && ms < 60_000; ms += 50) await clock.advance(50);
  return ms;
}

test("a host is dead after 4.5 seconds without a reply, which is detected within another second", async () => {
  const w = world(["a", "b", "c"]);
  await w.clock.advance(3_000);
  w.alive.delete("b");
  const ms = await until(w.clock, () => w.dead.length > 0);
  assert.deepEqual(w.dead, ["b"]);
  assert.ok(ms >= 4_500 && ms <= 5_600, `${ms} ms`);
  await w.finish();
});

test("probes each host about once a second", async () => {
  const w = world(["a", "b", "c", "d"]);
  await w.clock.advance(10_000);
  for (const host of ["a", "b", "c", "d"]) {
    const count = w.asked.filter((addr) => addr === host).length;
    assert.ok(count >= 9 && count <= 11, `${host}: ${count}`);
  }
  await w.finish();
});

test("probes a new host at once, so that its later silence is meaningful", async () => {
  const w = world(["a", "b"]);
  await w.clock.advance(5_300);
  w.alive.add("c");
  w.watch.follow("c", "c");
  await w.clock.advance(10);
  w.alive.delete("c");
  await until(w.clock, () => w.dead.length > 0);
  assert.deepEqual(w.dead, ["c"]);
  await w.finish();
});

test("probes 50 hosts that arrive together at once, so that any of them can be found dead", async () => {
  const hosts = Array.from({ length: 50 }, (_, index) => `host-${index}`);
  const w = world(hosts);
  await w.clock.advance(10);
  w.alive.delete("host-49");
  await until(w.clock, () => w.dead.length > 0);
  assert.deepEqual(w.dead, ["host-49"]);
  await w.finish();
});

test("five thousand hosts need at most 400 probes a second", async () => {
  const w = world(Array.from({ length: 5_000 }, (_, index) => `host-${index}`));
  // The others wait for their turn.
  assert.equal(w.asked.splice(0).length, 50);
  await w.clock.advance(1_000);
  assert.ok(w.asked.length >= 380 && w.asked.length <= 400, `${w.asked.length}`);
  assert.equal(new Set(w.asked).size, w.asked.length);
  await w.finish();
});

test("the last dead host among 1,000 is found in at most twice the time that it takes among 10", async () => {
  const worstMs = async (length: number): Promise<number> => {
    const w = world(Array.from({ length }, (_, index) => `host-${index}`));
    await until(w.clock, () => new Set(w.asked).size === length);
    // The host that was just probed waits longest for its next probe.
    const host = w.asked.at(-1) ?? "";
    w.alive.delete(host);
    const ms = await until(w.clock, () => w.dead.length > 0);
    assert.deepEqual(w.dead, [host]);
    await w.finish();
    return ms;
  };
  const [small, large] = [await worstMs(10), await worstMs(1_000)];
  assert.ok(large <= 2 * small, `${large} ms, and ${small} ms among 10`);
});

test("a host that never replied is not declared dead", async () => {
  const w = world(["a", "b"]);
  w.watch.follow("walled", "walled");
  await w.clock.advance(60_000);
  assert.ok(w.asked.includes("walled"));
  assert.deepEqual(w.dead, []);
  await w.finish();
});

test("three seconds without a reply never count as death, whenever they begin", async () => {
  const w = world(["a", "b", "c"]);
  await w.clock.advance(2_000);
  for (let begin = 0; begin < 20; begin += 1) {
    w.alive.delete("b");
    await w.clock.advance(3_000);
    w.alive.add("b");
    await w.clock.advance(2_000 + begin * 53);
  }
  assert.deepEqual(w.dead, []);
  await w.finish();
});

test("declares no host dead when all are silent, because the prober itself is cut off", async () => {
  const w = world(["a", "b", "c"]);
  await w.clock.advance(2_000);
  w.alive.clear();
  await w.clock.advance(14_000);
  assert.deepEqual(w.dead, []);
  w.alive.add("a").add("c");
  await until(w.clock, () => w.dead.length > 0);
  assert.deepEqual(w.dead, ["b"]);
  await w.finish();
});

test("a node that sends heartbeats is alive regardless of probes", async () => {
  const w = world(["a", "b"]);
  await w.clock.advance(2_000);
  w.alive.delete("b");
  for (let beats = 0; beats < 20; beats += 1) {
    w.watch.markSeen("b", 1_000);
    await w.clock.advance(1_000);
  }
  assert.deepEqual(w.dead, []);
  await until(w.clock, () => w.dead.length > 0);
  assert.deepEqual(w.dead, ["b"]);
  await w.finish();
});

test("probes a disconnected node at once, and an overdue one soon", async () => {
  const hosts = Array.from({ length: 1_000 }, (_, index) => `host-${index}`);
  const w = world(hosts);
  await w.clock.advance(10_100);
  w.asked.length = 0;
  w.watch.suspect("host-900");
  assert.deepEqual(w.asked, ["host-900"]);
  await settled();
  w.watch.markSeen("host-800", 500);
  await w.clock.advance(1_700);
  assert.ok(!w.asked.includes("host-799"), "it is not their turn");
  assert.ok(w.asked.includes("host-800"));
  await w.finish();
});

test("limits the probes of many silent hosts, and leaves the rest to heartbeats", async () => {
  const hosts = Array.from({ length: 600 }, (_, index) => `host-${index}`);
  const w = world(hosts);
  await w.clock.advance(6_100);
  for (const host of hosts.slice(0, 400)) {
    w.alive.delete(host);
    w.watch.suspect(host);
  }
  await w.clock.advance(3_000);
  assert.equal(w.atOnceMax(), 256);
  await w.finish();
});

/** Hosts "a" and "b" and a probing process. The test can silence "b" and stall the process. */
function heldUpWorld(): {
  readonly clock: ManualClock;
  readonly dead: string[];
  readonly state: { isSilent: boolean; isHeldUp: boolean };
  readonly finish: () => Promise<void>;
} {
  const clock = new ManualClock();
  const dead: string[] = [];
  const state = { isSilent: false, isHeldUp: false };
  const watch = new HostWatch({
    clock,
    // If the process stalls while it waits, every reply arrives seconds late.
    probe: async (addr, { timeoutMs, signal }) => {
      const isSilent = state.isHeldUp || (state.isSilent && addr === "b");
      await clock.sleep(state.isHeldUp ? 3_000 : isSilent ? timeoutMs : 1, signal);
      return isSilent ? "silent" : "answered";
    },
    onDead: (nodeId) => dead.push(nodeId),
  });
  const stop = new AbortController();
  const running = watch.run(stop.signal);
  watch.follow("a", "a");
  watch.follow("b", "b");
  const finish = async (): Promise<void> => {
    stop.abort(new Error("the test is over"));
    await running;
  };
  return { clock, dead, state, finish };
}

test("a stalled manager declares no host dead because of its own stall", async () => {
  const { clock, dead, state, finish } = heldUpWorld();
  await clock.advance(3_000);
  state.isHeldUp = true;
  await clock.advance(12_000);
  assert.deepEqual(dead, []);
  await finish();
});

test("a manager that stalls while probing a silent host keeps its count", async () => {
  const { clock, dead, state, finish } = heldUpWorld();
  await clock.advance(3_000);
  state.isSilent = true;
  await clock.advance(3_500);
  state.isHeldUp = true;
  await clock.advance(500);
  state.isHeldUp = false;
  await clock.advance(3_000);
  assert.deepEqual(dead, []);
  const ms = await until(clock, () => dead.length > 0);
  assert.deepEqual(dead, ["b"]);
  assert.ok(ms <= 3_000, `${ms} ms`);
  await finish();
});

test("stops probing a removed node", async () => {
  const w = world(["a", "b"]);
  await w.clock.advance(2_000);
  w.alive.delete("b");
  await w.clock.advance(2_000);
  w.watch.forget("b");
  w.asked.length = 0;
  await w.clock.advance(10_000);
  assert.ok(!w.asked.includes("b"));
  assert.deepEqual(w.dead, []);
  await w.finish();
});
