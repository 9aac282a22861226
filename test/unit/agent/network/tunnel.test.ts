// The plans of encrypted networks: changes to WireGuard's peers, the steps of a key change, and VXLAN destinations.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { NetworkTable } from "../../../../agent/network/component.ts";
import { entriesOf } from "../../../../agent/network/mesh/entries.ts";
import { planMesh } from "../../../../agent/network/mesh/plan.ts";
import { OverlayPlanner } from "../../../../agent/network/overlay/planner.ts";
import { devicePeers, peerChanges } from "../../../../agent/network/tunnel/peer-changes.ts";
import type { TunnelPeer } from "../../../../agent/network/tunnel/peers.ts";
import { rotationStep } from "../../../../agent/network/tunnel/rotation.ts";
import type { PeerChange, PeerState } from "../../../../native/index.ts";
import { EndpointEntry, NetworkEntry, NodeEntry } from "../../../../proto/gen/networks.ts";
import type { TunnelEntry } from "../../../../proto/gen/tunnel.ts";

const NOW_MS = 1_000_000;
const endpoint = { address: "192.0.2.2", port: 7_947 };
const learned = { address: "198.51.100.1", port: 40_000 };
const common = { publicKey: "old", endpoint, allowedIps: ["10.0.0.2/32"], keepaliveSeconds: 0 };
const PEER: TunnelPeer = { ...common, nodeId: "n2", nextPublicKey: undefined };
const STATE: PeerState = { ...common, lastHandshakeAtMs: NOW_MS, receivedBytes: 1, sentBytes: 1 };

function changes(
  planned: readonly TunnelPeer[],
  actual: readonly PeerState[],
  before = planned,
): readonly PeerChange[] {
  const [desired, previous] = [devicePeers(planned, actual), devicePeers(before, actual)];
  return peerChanges({ desired, previous, actual, nowMs: NOW_MS });
}

function node(number: number, tunnel?: Partial<TunnelEntry>): NodeEntry {
  const addresses = { dataPathAddr: `192.0.2.${number}`, ingressAddresses: [`10.0.0.${number}/24`] };
  return NodeEntry.fromPartial({ id: `n${number}`, ...addresses, tunnel });
}

test("only peers that differ are changed, and removals come first", () => {
  assert.deepEqual(changes([PEER], [STATE]), []);
  assert.deepEqual(changes([PEER], [{ ...STATE, publicKey: "other" }]), [{ publicKey: "other", remove: true }, common]);
  assert.deepEqual(changes([PEER], [{ ...STATE, allowedIps: ["0.0.0.0/0"], keepaliveSeconds: 5 }]), [
    { publicKey: "old", allowedIps: ["10.0.0.2/32"], keepaliveSeconds: 0 },
  ]);
});

test("a learned endpoint stays until its session has expired or the node has moved", () => {
  const roamed = { ...STATE, endpoint: learned };
  const expired = { ...roamed, lastHandshakeAtMs: NOW_MS - 200_000 };
  assert.deepEqual(changes([PEER], [roamed]), []);
  assert.deepEqual(changes([PEER], [roamed], []), []);
  assert.deepEqual(changes([{ ...PEER, endpoint: undefined }], [expired]), []);
  assert.deepEqual(changes([PEER], [expired]), [{ publicKey: "old", endpoint }]);
  assert.deepEqual(changes([PEER], [roamed], [{ ...PEER, endpoint: learned }]), [{ publicKey: "old", endpoint }]);
});

test("a next key has no addresses until its first handshake", () => {
  const rotating = [{ ...PEER, nextPublicKey: "new" }];
  const next = { ...STATE, publicKey: "new", allowedIps: [] };
  assert.deepEqual(changes(rotating, [STATE]), [{ ...common, publicKey: "new", allowedIps: [] }]);
  assert.deepEqual(changes(rotating, [STATE, { ...next, lastHandshakeAtMs: 0 }]), []);
  assert.deepEqual(changes(rotating, [STATE, next]), [
    { publicKey: "old", allowedIps: [] },
    { publicKey: "new", allowedIps: ["10.0.0.2/32"] },
  ]);
});

test("a node cannot displace another by announcing its key", () => {
  const other = { ...PEER, nodeId: "n3", publicKey: "third", nextPublicKey: "old", allowedIps: ["10.0.0.3/32"] };
  assert.deepEqual(devicePeers([PEER, other], [STATE]).get("old")?.allowedIps, ["10.0.0.2/32"]);
});

test("a key is announced on request, and used once the table has it, by one node after the other", () => {
  const step = (tunnel: Partial<TunnelEntry>, next?: string, others = [node(1)]): unknown =>
    rotationStep({ own: node(2, tunnel), nodes: others, current: "old", next });
  assert.deepEqual(step({ publicKey: "old" }), { kind: "none" });
  assert.deepEqual(step({ publicKey: "older", rotateKey: true }), { kind: "none" });
  assert.deepEqual(step({ publicKey: "old", rotateKey: true }), { kind: "announce" });
  assert.deepEqual(step({ publicKey: "old", rotateKey: true }, "new"), { kind: "none" });
  const announced = { publicKey: "old", nextPublicKey: "new" };
  assert.deepEqual(step(announced, "new"), { kind: "switch", afterMs: 1_000 });
  assert.deepEqual(step(announced, "new", [node(1, {})]), { kind: "switch", afterMs: 1_400 });
});

test("encrypted networks send only to tunnel addresses, and nothing to a node without one", () => {
  const settings = { driver: "overlay", encrypted: true };
  const app = NetworkEntry.fromPartial({ ...settings, id: "app", subnets: ["10.1.0.0/24"] });
  const ingress = NetworkEntry.fromPartial({ ...settings, id: "in", ingress: true, subnets: ["10.0.0.0/24"] });
  const task = (number: number): EndpointEntry =>
    EndpointEntry.fromPartial({
      nodeId: `n${number}`,
      addresses: [{ networkId: "app", address: `10.1.0.${number}/24` }],
    });
  const planner = new OverlayPlanner("n1");
  const [networks, endpoints] = [
    new Map([app, ingress].map((each) => [each.id, each])),
    new Map([2, 3].map((each) => [`t${each}`, task(each)])),
  ];
  const destinations = (third: NodeEntry): readonly (readonly string[])[] => {
    const nodes = new Map([node(1), node(2, { address: "10.9.0.2" }), third].map((each) => [each.id, each]));
    const table: NetworkTable = { networks, nodes, services: new Map(), endpoints };
    planner.follow(table);
    return [planner.plan(app).entries, entriesOf(planMesh(table, "n1") ?? assert.fail())].map((entries) =>
      [...entries.values()].flatMap((entry) => (entry.kind === "forward" ? entry.underlay : [])),
    );
  };
  assert.deepEqual(destinations(node(3)), [["10.9.0.2"], ["10.9.0.2"]]);
  const both = ["10.9.0.2", "10.9.0.3"];
  assert.deepEqual(destinations(node(3, { address: "10.9.0.3" })), [both, both]);
});
