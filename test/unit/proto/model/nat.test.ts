// Tests which nodes count as behind NAT, and the choice of the relay.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Node, NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { TunnelSupport, TunnelSupport_Implementation } from "../../../../proto/gen/tunnel.ts";
import { chooseRelay, isBehindNat, sharesRouter } from "../../../../proto/model/network/nat.ts";
import { type NormalizedNode, normalizeNode } from "../../../../proto/model/objects.ts";

const { DOWN, READY, UNKNOWN } = NodeStatus_State;
const PUBLIC = "203.0.113.7";

interface Traits {
  readonly source?: string;
  readonly own?: readonly string[];
  readonly dataPath?: string;
  readonly state?: NodeStatus_State;
  readonly relay?: true;
  readonly publicKey?: string;
}

/** Nodes whose IDs begin with "m" are managers. */
function node(id: string, traits: Traits = {}): NormalizedNode {
  const { source = PUBLIC, own = [source], dataPath = "", state = READY, relay, publicKey = "key" } = traits;
  const tunnel = {
    ...TunnelSupport.create({ implementation: TunnelSupport_Implementation.KERNEL, publicKey }),
    ownAddrs: own,
  };
  const bare = normalizeNode(
    Node.fromPartial({
      id,
      meta: {},
      spec: { relay },
      description: { dataPath: { addr: dataPath } },
      status: { state, addr: source },
      managerStatus: id.startsWith("m") ? {} : undefined,
    }),
  );
  return { ...bare, description: { ...bare.description, tunnel } };
}

const NAT = { source: "203.0.113.201", own: ["192.168.1.11"] };
const home = node("w1", NAT);

test("a node is behind NAT only if its session comes from an address that it neither has nor advertises", () => {
  assert.equal(isBehindNat(home), true);
  assert.equal(isBehindNat(node("multi-homed", { own: ["10.0.0.5", PUBLIC] })), false);
  assert.equal(isBehindNat(node("spelling", { source: "2001:db8::1", own: ["2001:DB8:0::1"] })), false);
  assert.equal(isBehindNat(node("vpn", { ...NAT, dataPath: "100.64.0.3" })), false);
  assert.equal(isBehindNat(node("older", { own: [] })), false);
  assert.equal(isBehindNat(node("never connected", { ...NAT, source: "" })), false);
});

test("an address is certainly a router's if a translated node shares it", () => {
  const forwarded = node("m1", { source: NAT.source });
  assert.equal(sharesRouter(home, [home, node("w2")]), false);
  assert.equal(sharesRouter(home, [home, forwarded]), true);
  assert.equal(sharesRouter(forwarded, [home, forwarded]), false);
});

test("a reachable manager with WireGuard relays, and only while a node is behind NAT", () => {
  assert.equal(chooseRelay([node("m1"), node("w2")]), undefined);
  assert.equal(chooseRelay([node("a"), node("m1", NAT), node("m2", { publicKey: "" }), node("m3"), home]), "m3");
});

test("the relay stays until it is down or its host is gone", () => {
  assert.equal(chooseRelay([node("m2"), node("m1"), home]), "m1");
  assert.equal(chooseRelay([node("m1"), node("m2"), home], { current: "m2" }), "m2");
  assert.equal(chooseRelay([node("m1"), node("m2", { state: DOWN }), home], { current: "m2" }), "m1");
  const afterElection = [node("m1", { state: UNKNOWN }), node("m2"), home];
  assert.equal(chooseRelay(afterElection), "m1");
  assert.equal(chooseRelay(afterElection, { current: "m1", isGone: (id) => id === "m1" }), "m2");
});

test("designated relays replace the managers, even while they are down", () => {
  const down = node("w2", { relay: true, state: DOWN });
  assert.equal(chooseRelay([node("m1"), down, node("w3", { relay: true }), home], { current: "m1" }), "w3");
  assert.equal(chooseRelay([node("m1"), down, home]), undefined);
});
