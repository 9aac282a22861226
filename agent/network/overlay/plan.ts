// Computes an overlay network's desired state on this node from the network table: its VXLAN device, and that device's
// entries for remote containers. Pure.

import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { EndpointEntry, NetworkEntry } from "../../../proto/gen/networks.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER, isDirect } from "../../../proto/model/network/driver.ts";
import { type AddressPair, addressesOn, macOf, pairOf } from "../mesh/plan.ts";
import type { NetworkTable, AttachedNetwork } from "../component.ts";
import { underlayOf } from "../tunnel/access.ts";

/** A VXLAN device's entry for a remote container: an FDB entry (MAC to node) or a neighbour entry (address to MAC). */
export type OverlayEntry =
  | { readonly kind: "forward"; readonly mac: string; readonly underlay: string }
  | { readonly kind: "neighbour"; readonly address: string; readonly mac: string };

export interface OverlayPlan {
  readonly name: string;
  readonly vni: number;
  /** In bytes. 0 derives it from the path MTU. */
  readonly mtu: number;
  readonly encrypted: boolean;
  /** Keyed by `overlayText`. */
  readonly entries: ReadonlyMap<string, OverlayEntry>;
}

/** A container's interface on a network. */
export interface OverlayDevice {
  /** Its name in the container. Defaults to the next free one. */
  readonly name?: string | undefined;
  readonly mac: string;
  readonly addresses: readonly { readonly address: string; readonly prefix: number }[];
}

/**
 * Whether the overlay component handles this network. The ingress network and direct networks have their own
 * components. A bridge network is treated as an overlay with no remote nodes.
 */
export function isOverlay(network: NetworkEntry): boolean {
  return (
    (network.driver === OVERLAY_DRIVER && !network.ingress && !isDirect(network)) || network.driver === BRIDGE_DRIVER
  );
}

/** Whether containers on this node can reach the endpoint on the network. */
export function isReachable(
  network: NetworkEntry,
  of: { readonly endpoint: EndpointEntry; readonly nodeId: string },
): boolean {
  return network.driver !== BRIDGE_DRIVER || of.endpoint.nodeId === of.nodeId;
}

/** Returns the VXLAN device's entries for a task, keyed by text. Local tasks have none. */
export function entriesOf(
  endpoint: EndpointEntry,
  on: { readonly network: NetworkEntry; readonly table: NetworkTable; readonly nodeId: string },
): ReadonlyMap<string, OverlayEntry> {
  const { network, nodeId, table } = on;
  const underlay = underlayOf(table.nodes.get(endpoint.nodeId), network);
  if (endpoint.nodeId === nodeId || underlay === undefined || !isReachable(network, { endpoint, nodeId }))
    return new Map();
  const pair = pairOf(addressesOn(endpoint, network));
  if (pair === undefined) return new Map();
  const mac = macOf(pair.v4);
  const forward: OverlayEntry = { kind: "forward", mac, underlay };
  const neighbours = textsOf(pair).map((address): OverlayEntry => ({ kind: "neighbour", address, mac }));
  return new Map([forward, ...neighbours].map((entry) => [overlayText(entry), entry]));
}

/** Returns undefined if there is no IPv4 address to derive the MAC from. */
export function deviceOf({ network, addresses, interfaceName }: AttachedNetwork): OverlayDevice | undefined {
  const pair = pairOf(addresses.map(stripPrefixLength));
  if (pair === undefined) return undefined;
  const subnets = pairOf(network.subnets) ?? { v4: "" };
  const placed = textsOf(pair).map((address) => {
    const isV6 = address.includes(":");
    const [, prefix = isV6 ? "128" : "32"] = ((isV6 ? subnets.v6 : subnets.v4) ?? "").split("/");
    return { address, prefix: Number(prefix) };
  });
  return { name: interfaceName, mac: macOf(pair.v4), addresses: placed };
}

export function overlayText(entry: OverlayEntry): string {
  return entry.kind === "forward"
    ? `forward ${entry.mac} to ${entry.underlay}`
    : `neighbour ${entry.address} is ${entry.mac}`;
}

export function textsOf({ v4, v6 }: AddressPair): readonly string[] {
  return v6 === undefined ? [v4] : [v4, v6];
}
