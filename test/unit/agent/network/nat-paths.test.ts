// Tests the tunnel's peers across NAT, and the choice between a direct path and the relay.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DirectPaths } from "../../../../agent/network/nat/paths.ts";
import { crossesNat, planPeers } from "../../../../agent/network/tunnel/peers.ts";
import { type PeerState, generateWireguardKey } from "../../../../native/index.ts";
import { NodeEntry } from "../../../../proto/gen/networks.ts";

function node(id: string, host: number, at: { addr: string; localAddr?: string; relay?: true }): NodeEntry {
  const { addr: dataPathAddr, localAddr = "", relay = false } = at;
  const tunnel = { address: `10.0.0.${host}`, publicKey: generateWireguardKey(), port: 4_797, localAddr, relay };
  return NodeEntry.fromPartial({ id, dataPathAddr, tunnel: { ...tunnel, behindNat: localAddr !== "" } });
}

const m1 = node("m1", 1, { addr: "203.0.113.1", relay: true });
const w4 = node("w4", 4, { addr: "203.0.113.4" });
const a1 = node("a1", 11, { addr: "203.0.113.201", localAddr: "192.168.1.11" });
const a2 = node("a2", 12, { addr: "203.0.113.201", localAddr: "192.168.1.12" });
const b1 = node("b1", 21, { addr: "203.0.113.202", localAddr: "192.168.1.12" });

function peersOf(own: NodeEntry, relayed: readonly string[]): readonly string[] {
  return planPeers(own, [m1, w4, a1, a2, b1], new Set(relayed)).map(
    ({ allowedIps, endpoint, keepaliveSeconds, nodeId }) =>
      `${nodeId} ${endpoint?.address ?? "-"} ${keepaliveSeconds} [${allowedIps.join()}]`,
  );
}

test("a node behind NAT calls every node, at its private address only in the same site", () => {
  assert.deepEqual(peersOf(a1, ["b1"]), [
    "m1 203.0.113.1 25 [10.0.0.1/32,10.0.0.21/32]",
    "w4 203.0.113.4 25 [10.0.0.4/32]",
    "a2 192.168.1.12 25 [10.0.0.12/32]",
    "b1 203.0.113.202 25 []",
  ]);
});

test("a reachable node waits for the calls of those behind NAT, and has no choice to make for the others", () => {
  assert.deepEqual(peersOf(w4, []).slice(0, 2), ["m1 203.0.113.1 0 [10.0.0.1/32]", "a1 - 0 [10.0.0.11/32]"]);
  assert.deepEqual(
    [m1, w4, a1, { ...b1, tunnel: undefined }].map((other) => crossesNat({ own: w4, other })),
    [false, false, true, false],
  );
  assert.equal(crossesNat({ own: a1, other: a1 }), false);
});

function state(lastHandshakeAtMs: number, allowedIps: readonly string[] = []): PeerState {
  const idle = { publicKey: "", endpoint: undefined, keepaliveSeconds: 0, receivedBytes: 0, sentBytes: 0 };
  return { ...idle, allowedIps, lastHandshakeAtMs };
}

/** Two ends of a path. As in WireGuard, a ping gets through only if both have chosen the direct path. */
class Pair {
  readonly ends = [new DirectPaths(), new DirectPaths()] as const;
  handshakeAtMs = 0;
  isOpen = true;
  pings = 0;

  constructor() {
    for (const end of this.ends) end.track(new Set(["other"]), () => undefined);
  }

  get choices(): readonly boolean[] {
    return this.ends.map((end) => end.isDirect("other"));
  }

  after(ticks: number, ends: readonly DirectPaths[] = this.ends): readonly boolean[] {
    for (let tick = 0; tick < ticks; tick++)
      for (const end of ends) {
        if (end.tick(new Map([["other", state(this.handshakeAtMs)]]), () => false).length === 0) continue;
        this.pings++;
        if (this.isOpen && !this.choices.includes(false)) end.answered("other");
      }
    return this.choices;
  }
}

test("a path is relayed until its first handshake, and again within nine ticks of failing", () => {
  const pair = new Pair();
  assert.deepEqual([pair.after(10), pair.pings], [[false, false], 0]);
  pair.handshakeAtMs = 1;
  assert.deepEqual(pair.after(1), [true, true]);
  assert.deepEqual([pair.after(300), pair.pings], [[true, true], 200]);
  pair.isOpen = false;
  assert.deepEqual(pair.after(4), [true, true]);
  assert.deepEqual(pair.after(5), [false, false]);
  pair.isOpen = true;
  assert.deepEqual(pair.after(100), [false, false]);
  pair.handshakeAtMs = 2;
  assert.deepEqual(pair.after(1), [true, true]);
});

test("if only one end gives the path up, the other follows", () => {
  const pair = new Pair();
  pair.handshakeAtMs = 1;
  pair.after(1);
  pair.isOpen = false;
  assert.deepEqual(pair.after(9, [pair.ends[0]]), [false, true]);
  pair.isOpen = true;
  assert.deepEqual(pair.after(9), [false, false]);
});

test("a restarted daemon keeps the device's choices, and pings on where there is no relay", () => {
  const states = new Map([
    ["direct", state(5, ["10.0.0.1/32"])],
    ["relayed", state(5)],
    ["never", state(0, ["10.0.0.3/32"])],
  ]);
  const paths = new DirectPaths();
  paths.track(new Set(states.keys()), (id) => states.get(id));
  const pinged = [1, 2, 3].flatMap(() => paths.tick(states, (id) => id === "never"));
  assert.deepEqual(pinged, ["direct", "never"]);
  assert.deepEqual(
    [...states.keys()].map((id) => paths.isDirect(id)),
    [true, false, false],
  );
});
