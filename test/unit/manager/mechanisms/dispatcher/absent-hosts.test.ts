// Tests which hosts a new leader considers gone before their nodes have registered.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AbsentHostsOptions,
  probeAbsentHosts,
} from "../../../../../manager/mechanisms/dispatcher/liveness/absent-hosts.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

/** Nodes whose names begin with "m" are managers, and those with "n" are behind NAT. */
class World {
  readonly clock = new ManualClock();
  readonly asked: string[] = [];
  readonly gone = new Set<string>();
  readonly absent: Set<string>;
  readonly silent: Set<string>;
  readonly running: Promise<void>;
  isBusy = false;

  constructor(nodes: readonly string[], silent: readonly string[]) {
    this.absent = new Set(nodes);
    this.silent = new Set(silent);
    const options: AbsentHostsOptions = {
      clock: this.clock,
      probe: async (addr, { timeoutMs, signal }) => {
        this.asked.push(addr);
        if (!this.silent.has(addr)) return "answered";
        await this.clock.sleep(timeoutMs, signal);
        return "silent";
      },
      isAbsent: (id) => this.absent.has(id),
      isBusy: () => this.isBusy,
      onVerdict: (id, isGone) => (isGone ? this.gone.add(id) : this.gone.delete(id)),
    };
    const hosts = nodes.map((id) => ({
      nodeId: id,
      addr: id,
      isManager: id.startsWith("m"),
      behindNat: id.startsWith("n") ? { nodeId: id } : undefined,
    }));
    this.running = probeAbsentHosts(hosts, options, new AbortController().signal);
  }

  async goneAfter(ms: number): Promise<readonly string[]> {
    await this.clock.advance(ms);
    return [...this.gone].sort();
  }
}

test("unresponsive hosts count as gone after half a second, and as back when they reply", async () => {
  const w = new World(["m1", "m2", "w1", "w2"], ["m1", "w1"]);
  assert.deepEqual(await w.goneAfter(500), ["m1", "w1"]);
  w.silent.delete("m1");
  assert.deepEqual(await w.goneAfter(1_000), ["w1"]);
});

test("if no worker replies, as behind a firewall, workers have ten seconds to register", async () => {
  const w = new World(["m1", "m2", "w1", "w2"], ["m1", "w1", "w2"]);
  assert.deepEqual(await w.goneAfter(8_000), ["m1"]);
  w.absent.delete("w1");
  assert.deepEqual(await w.goneAfter(2_000), ["m1", "w2"]);
});

test("hosts behind NAT and other workers are no evidence about each other's firewalls", async () => {
  assert.deepEqual(await new World(["n1", "w1"], ["w1"]).goneAfter(8_000), []);
  const w = new World(["n1", "w1"], ["n1"]);
  assert.deepEqual(await w.goneAfter(8_000), []);
  assert.deepEqual(await w.goneAfter(2_000), ["n1"]);
});

test("many hosts are probed in turns, managers first, until all have registered", async () => {
  const w = new World([...Array.from({ length: 199 }, (_, index) => `w${index}`), "m1"], []);
  await w.clock.advance(1_900);
  assert.deepEqual([w.asked[0], w.asked.length, new Set(w.asked).size], ["m1", 200, 200]);
  w.absent.clear();
  await w.clock.advance(100);
  await w.running;
  assert.equal(w.clock.pending, 0);
});

test("firewalled workers keep their traffic for longer in a large cluster, and while others are registering", async () => {
  const workers = Array.from({ length: 200 }, (_, index) => `w${index}`);
  const w = new World(workers, workers);
  assert.deepEqual(await w.goneAfter(18_000), []);
  w.isBusy = true;
  assert.deepEqual(await w.goneAfter(10_000), []);
  w.isBusy = false;
  assert.equal((await w.goneAfter(2_000)).length, 200);
});
