// What other code may know about the WireGuard tunnel between nodes.

import { join } from "node:path";
import type { PeerState } from "../../../native/index.ts";
import { parseAddress, printAddress } from "../../../proto/base/ip.ts";
import type { NetworkEntry, NodeEntry } from "../../../proto/gen/networks.ts";

/** The only interface of the tunnel namespace besides loopback. */
export const TUNNEL_DEVICE = "wg0";

export interface TunnelAccess {
  /** Where the tunnel namespace is pinned. A socket opened there reaches other nodes by their tunnel addresses. */
  readonly path: string;
  /** This node's tunnel address. Undefined while the tunnel is not up. */
  address(): string | undefined;
  /** Another node's tunnel address. Undefined if either node has no tunnel. */
  addressOf(nodeId: string): string | undefined;
  /** Reads the peers' state by node ID. Empty while the tunnel is not up. */
  peers(signal: AbortSignal): Promise<ReadonlyMap<string, PeerState>>;
}

/** `dir` is where the daemon pins its namespaces. */
export function tunnelPath(dir: string): string {
  return join(dir, "tunnel");
}

export function tunnelAddressOf(node: NodeEntry | undefined): string | undefined {
  const address = parseAddress(node?.tunnel?.address ?? "");
  return address?.bits === 32 ? printAddress(address) : undefined;
}

/** Returns the address to which a network's VXLAN packets for the node go, or undefined if they must not be sent. */
export function underlayOf(node: NodeEntry | undefined, network: NetworkEntry): string | undefined {
  if (network.encrypted) return tunnelAddressOf(node);
  const address = parseAddress(node?.dataPathAddr ?? "");
  return address && printAddress(address);
}
