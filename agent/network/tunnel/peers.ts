// Computes this node's WireGuard peers from the network table: one for each other node that has a tunnel. Pure.

import { type WireguardEndpoint, isWireguardKey } from "../../../native/index.ts";
import { parseAddress, printAddress } from "../../../proto/base/ip.ts";
import type { NodeEntry } from "../../../proto/gen/networks.ts";
import { tunnelAddressOf } from "./access.ts";

export interface TunnelPeer {
  readonly nodeId: string;
  readonly publicKey: string;
  /** The key that the node is about to switch to, if any. */
  readonly nextPublicKey: string | undefined;
  /** Undefined if the other node has to call first. A working endpoint that WireGuard has learned is kept. */
  readonly endpoint: WireguardEndpoint | undefined;
  /** In CIDR notation, as the kernel lists them. No two peers may have the same range. */
  readonly allowedIps: readonly string[];
  /** 0 for none. */
  readonly keepaliveSeconds: number;
}

/** Shorter than the time after which NAT routers forget a UDP mapping. */
const KEEPALIVE_SECONDS = 25;

export function planPeers(own: NodeEntry, nodes: Iterable<NodeEntry>): readonly TunnelPeer[] {
  return [...nodes].flatMap((other) => (other.id === own.id ? [] : (peerOf({ own, other }) ?? [])));
}

/** Returns undefined if the other node has no usable tunnel, so that nothing is sent to it or accepted from it. */
export function peerOf({ own, other }: { readonly own: NodeEntry; readonly other: NodeEntry }): TunnelPeer | undefined {
  const { tunnel } = other;
  const address = tunnelAddressOf(other);
  if (tunnel === undefined || address === undefined || !isWireguardKey(tunnel.publicKey)) return undefined;
  const host = tunnel.behindNat ? undefined : parseAddress(other.dataPathAddr);
  return {
    nodeId: other.id,
    publicKey: tunnel.publicKey,
    nextPublicKey: isWireguardKey(tunnel.nextPublicKey) ? tunnel.nextPublicKey : undefined,
    endpoint: host && { address: printAddress(host), port: tunnel.port },
    allowedIps: [`${address}/32`],
    keepaliveSeconds: own.tunnel?.behindNat === true ? KEEPALIVE_SECONDS : 0,
  };
}
