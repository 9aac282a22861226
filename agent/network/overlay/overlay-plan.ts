// What an overlay network is to be on this node, worked out from the leader's table: its VXLAN device, and what that device knows of
// containers on other nodes. Pure; knows nothing of the kernel.

import { parseAddress, printAddress } from "../../../proto/base/ip.ts";
import type { EndpointEntry, NetworkEntry } from "../../../proto/gen/networks.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER, isDirect } from "../../../proto/model/network-driver.ts";
import { type Pair, addressesOn, bare, macOf, pairOf } from "../mesh/mesh-plan.ts";
import type { NetworkTable, WiredNetwork } from "../part.ts";

/** What the device of a network knows of a container elsewhere: where packets for its MAC go, and the MAC of its addresses. */
export type OverlayEntry =
  | { readonly kind: "forward"; readonly mac: string; readonly underlay: string }
  | { readonly kind: "neighbour"; readonly address: string; readonly mac: string };

export interface OverlayPlan {
  readonly name: string;
  readonly vni: number;
  /** Bytes; 0: what the path to other nodes allows. */
  readonly mtu: number;
  /** By text. */
  readonly entries: ReadonlyMap<string, OverlayEntry>;
}

/** What a container has of a network. */
export interface OverlayDevice {
  readonly mac: string;
  readonly addresses: readonly { readonly address: string; readonly prefix: number }[];
}

/**
 * Whether containers are on it by a device of an overlay. The ingress network is the mesh's, and one without encapsulation has a part of its
 * own. One of driver bridge is an overlay that leads to no other node.
 */
export function isOverlay(network: NetworkEntry): boolean {
  return (
    (network.driver === OVERLAY_DRIVER && !network.ingress && !isDirect(network)) || network.driver === BRIDGE_DRIVER
  );
}

/** Whether a container of this node can reach that one on the network. */
export function isReached(
  network: NetworkEntry,
  of: { readonly endpoint: EndpointEntry; readonly nodeId: string },
): boolean {
  return network.driver !== BRIDGE_DRIVER || of.endpoint.nodeId === of.nodeId;
}

/** What the network's device is to know of a task, by text; nothing of those on this node. */
export function entriesOf(
  endpoint: EndpointEntry,
  on: { readonly network: NetworkEntry; readonly table: NetworkTable; readonly nodeId: string },
): ReadonlyMap<string, OverlayEntry> {
  const { network, nodeId, table } = on;
  const underlay = parseAddress(table.nodes.get(endpoint.nodeId)?.dataPathAddr ?? "");
  if (endpoint.nodeId === nodeId || underlay === undefined || !isReached(network, { endpoint, nodeId }))
    return new Map();
  const pair = pairOf(addressesOn(endpoint, network));
  if (pair === undefined) return new Map();
  const mac = macOf(pair.v4);
  const forward: OverlayEntry = { kind: "forward", mac, underlay: printAddress(underlay) };
  const neighbours = textsOf(pair).map((address): OverlayEntry => ({ kind: "neighbour", address, mac }));
  return new Map([forward, ...neighbours].map((entry) => [overlayText(entry), entry]));
}

/** Undefined: it has no IPv4 address, which its MAC would be made of. */
export function deviceOf({ network, addresses }: WiredNetwork): OverlayDevice | undefined {
  const pair = pairOf(addresses.map(bare));
  if (pair === undefined) return undefined;
  const subnets = pairOf(network.subnets) ?? { v4: "" };
  const placed = textsOf(pair).map((address) => {
    const isV6 = address.includes(":");
    const [, prefix = isV6 ? "128" : "32"] = ((isV6 ? subnets.v6 : subnets.v4) ?? "").split("/");
    return { address, prefix: Number(prefix) };
  });
  return { mac: macOf(pair.v4), addresses: placed };
}

export function overlayText(entry: OverlayEntry): string {
  return entry.kind === "forward"
    ? `forward ${entry.mac} to ${entry.underlay}`
    : `neighbour ${entry.address} is ${entry.mac}`;
}

export function textsOf({ v4, v6 }: Pair): readonly string[] {
  return v6 === undefined ? [v4] : [v4, v6];
}
