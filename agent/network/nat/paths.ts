// Decides which nodes this one reaches directly, where either is behind NAT. WireGuard accepts a node's packets only
// from the peer that it would send them to, so both ends must choose alike. They do so without talking, by relying on
// events that both see: a handshake starts a direct path, and unanswered pings over it end it. Pure.

import type { PeerState } from "../../../native/index.ts";

/** Ticks between the pings of a path that works. */
const QUIET_TICKS = 3;
/** A path has failed after this many pings in a row without a reply. They are counted so that a stall ends no path. */
const MISSES_MAX = 6;

interface Path {
  handshakeAtMs: number;
  /** Pings since the last reply. */
  misses: number;
  /** Ticks since the last ping. */
  quietTicks: number;
}

/** All maps and arguments use node IDs. */
export class DirectPaths {
  readonly #paths = new Map<string, Path>();

  /** Whether the direct path works or is being tried. */
  isDirect(nodeId: string): boolean {
    return (this.#paths.get(nodeId)?.misses ?? MISSES_MAX) < MISSES_MAX;
  }

  /** Sets the nodes to decide on. For a new one, the choice that a previous daemon left in the device is adopted. */
  track(nodeIds: ReadonlySet<string>, stateOf: (nodeId: string) => PeerState | undefined): void {
    for (const nodeId of this.#paths.keys()) if (!nodeIds.has(nodeId)) this.#paths.delete(nodeId);
    for (const nodeId of nodeIds) {
      if (this.#paths.has(nodeId)) continue;
      const { allowedIps = [], lastHandshakeAtMs: handshakeAtMs = 0 } = stateOf(nodeId) ?? {};
      const isDirect = allowedIps.length > 0 && handshakeAtMs > 0;
      this.#paths.set(nodeId, { handshakeAtMs, misses: isDirect ? 0 : MISSES_MAX, quietTicks: 0 });
    }
  }

  /**
   * Advances by one tick, and returns the nodes to ping. Pings to a relayed node would say nothing about the direct
   * path, so only those that `isFixed` are pinged after it has failed.
   */
  tick(states: ReadonlyMap<string, PeerState>, isFixed: (nodeId: string) => boolean): readonly string[] {
    const due: string[] = [];
    for (const [nodeId, path] of this.#paths) {
      const handshakeAtMs = states.get(nodeId)?.lastHandshakeAtMs ?? 0;
      if (handshakeAtMs > 0 && handshakeAtMs !== path.handshakeAtMs) path.misses = 0;
      path.handshakeAtMs = handshakeAtMs;
      const isDirect = path.misses < MISSES_MAX;
      const isUrgent = isDirect && path.misses > 0;
      if (!(isDirect || isFixed(nodeId)) || (++path.quietTicks < QUIET_TICKS && !isUrgent)) continue;
      path.quietTicks = 0;
      path.misses = Math.min(MISSES_MAX, path.misses + 1);
      due.push(nodeId);
    }
    return due;
  }

  /** Records a reply that arrived over the direct path. */
  answered(nodeId: string): void {
    const path = this.#paths.get(nodeId);
    if (path !== undefined) path.misses = 0;
  }
}
