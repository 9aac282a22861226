// Compares the planned peers with a WireGuard device's, and returns the changes. Peers that are already right are left
// alone, so that they keep their sessions and learned endpoints. Pure.

import type { PeerChange, PeerState, WireguardEndpoint } from "../../../native/index.ts";
import type { TunnelPeer } from "./peers.ts";

/** WireGuard discards a session of this age. One that carries traffic is renewed earlier. */
const SESSION_MS = 180_000;

/** A peer of the device. A node has two while it changes its key. */
export interface DevicePeer extends Omit<TunnelPeer, "nextPublicKey"> {
  /** Whether the node is known to use this key. */
  readonly isActive: boolean;
}

/** Keyed by public key. */
export type DevicePeers = ReadonlyMap<string, DevicePeer>;

/**
 * A node's next key is a peer without addresses. Its first handshake proves that the node has switched, and the
 * addresses move to it without waiting for a manager.
 */
export function devicePeers(planned: readonly TunnelPeer[], actual: readonly PeerState[]): DevicePeers {
  const used = new Set(actual.filter((each) => each.lastHandshakeAtMs > 0).map((each) => each.publicKey));
  const current = new Set(planned.map((each) => each.publicKey));
  const peers = new Map<string, DevicePeer>();
  for (const { nextPublicKey, ...peer } of planned) {
    // A node must not displace another by announcing that node's key.
    const next = nextPublicKey === undefined || current.has(nextPublicKey) ? undefined : nextPublicKey;
    const active = next !== undefined && used.has(next) ? next : peer.publicKey;
    for (const publicKey of next === undefined ? [peer.publicKey] : [peer.publicKey, next]) {
      const isActive = publicKey === active;
      peers.set(publicKey, {
        ...peer,
        publicKey,
        isActive,
        ...(isActive ? {} : { allowedIps: [], keepaliveSeconds: 0 }),
      });
    }
  }
  return peers;
}

export interface PeerComparison {
  readonly desired: DevicePeers;
  /** The desired peers of the last comparison. Empty after a restart of the daemon. */
  readonly previous: DevicePeers;
  readonly actual: readonly PeerState[];
  readonly nowMs: number;
}

/** Removals come first. */
export function peerChanges({ actual, desired, nowMs, previous }: PeerComparison): readonly PeerChange[] {
  const states = new Map(actual.map((state) => [state.publicKey, state]));
  const removed = actual.filter(({ publicKey }) => !desired.has(publicKey));
  const changed = [...desired.values()].flatMap((peer): readonly PeerChange[] => {
    const { allowedIps, endpoint, keepaliveSeconds, publicKey } = peer;
    const state = states.get(publicKey);
    if (state === undefined) return [{ publicKey, endpoint, allowedIps, keepaliveSeconds }];
    const before = previous.get(publicKey);
    const hasMoved = before !== undefined && !sameEndpoint(before.endpoint, endpoint);
    const isStale = nowMs - state.lastHandshakeAtMs > SESSION_MS;
    const change = {
      ...((hasMoved || isStale) && endpoint && !sameEndpoint(state.endpoint, endpoint) ? { endpoint } : {}),
      ...(state.allowedIps.toSorted().join() === allowedIps.toSorted().join() ? {} : { allowedIps }),
      ...(state.keepaliveSeconds === keepaliveSeconds ? {} : { keepaliveSeconds }),
    };
    return Object.keys(change).length === 0 ? [] : [{ publicKey, ...change }];
  });
  return [...removed.map(({ publicKey }): PeerChange => ({ publicKey, remove: true })), ...changed];
}

/**
 * Returns the steps that start a handshake with each peer that has no session. WireGuard has no command for that, but
 * sends a keepalive when keepalives are turned on.
 */
export function handshakeSteps(peers: readonly DevicePeer[]): readonly (readonly PeerChange[])[] {
  if (peers.length === 0) return [];
  return [0, 1, undefined].map((seconds) =>
    peers.map(({ keepaliveSeconds, publicKey }) => ({ publicKey, keepaliveSeconds: seconds ?? keepaliveSeconds })),
  );
}

function sameEndpoint(a: WireguardEndpoint | undefined, b: WireguardEndpoint | undefined): boolean {
  return a?.address === b?.address && a?.port === b?.port;
}
