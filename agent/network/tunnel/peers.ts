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

interface Pair {
  readonly own: NodeEntry;
  readonly other: NodeEntry;
}

/** The addresses of the `relayed` nodes belong to the relay. They remain peers, so that a handshake can end that. */
export function planPeers(
  own: NodeEntry,
  nodes: readonly NodeEntry[],
  relayed: ReadonlySet<string> = new Set(),
): readonly TunnelPeer[] {
  const relayId = relayOf(nodes)?.id;
  const peers = nodes.flatMap((other) => (other.id === own.id ? [] : (peerOf({ own, other }) ?? [])));
  const forwarded = peers.filter(({ nodeId }) => relayed.has(nodeId)).flatMap(({ allowedIps }) => allowedIps);
  return peers.map((peer) => {
    if (peer.nodeId === relayId) return { ...peer, allowedIps: [...peer.allowedIps, ...forwarded] };
    return relayed.has(peer.nodeId) ? { ...peer, allowedIps: [] } : peer;
  });
}

export function relayOf(nodes: readonly NodeEntry[]): NodeEntry | undefined {
  return nodes.find(({ tunnel }) => tunnel?.relay === true);
}

/** Whether the nodes are peers that may have no direct path. Other peers never use the relay. */
export function crossesNat({ own, other }: Pair): boolean {
  const isTranslated = own.tunnel?.behindNat === true || other.tunnel?.behindNat === true;
  return isTranslated && other.id !== own.id && peerOf({ own, other }) !== undefined;
}

/** Returns undefined if the other node has no usable tunnel, so that nothing is sent to it or accepted from it. */
export function peerOf({ own, other }: Pair): TunnelPeer | undefined {
  const { tunnel } = other;
  const address = tunnelAddressOf(other);
  if (tunnel === undefined || address === undefined || !isWireguardKey(tunnel.publicKey)) return undefined;
  const host = parseAddress(candidateOf({ own, other }));
  return {
    nodeId: other.id,
    publicKey: tunnel.publicKey,
    nextPublicKey: isWireguardKey(tunnel.nextPublicKey) ? tunnel.nextPublicKey : undefined,
    endpoint: host && { address: printAddress(host), port: tunnel.port },
    allowedIps: [`${address}/32`],
    keepaliveSeconds: own.tunnel?.behindNat === true ? KEEPALIVE_SECONDS : 0,
  };
}

/**
 * Returns the address to call. A node behind NAT calls the reachable ones itself. Two such nodes try their private
 * addresses if they share a router, and otherwise their public ones, which works behind 1:1 NAT.
 */
function candidateOf({ own, other }: Pair): string {
  if (other.tunnel?.behindNat !== true) return other.dataPathAddr;
  if (own.tunnel?.behindNat !== true) return "";
  return own.dataPathAddr === other.dataPathAddr ? other.tunnel.localAddr : other.dataPathAddr;
}
