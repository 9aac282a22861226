// Decides which snapshots a home keeps: those that a peer needs as the parent of its next incremental transfer. Losing
// one costs only a full transfer, so claims are kept in memory and give way to the volume's own data.

import type { Space } from "./image.ts";

interface Claim {
  readonly uuids: readonly string[];
  /** Monotonic time at which the peer should return. Infinity during a transfer. */
  readonly dueMs: number;
  /** The snapshot was found at startup or promotion, and any peer may need it. */
  readonly isInherited?: true;
}

export const CLAIMS_MAX = 8;
export const LATE_MS = 30_000;
export const ABANDONED_MS = 86_400_000;
/** Below this share of free space, a late peer loses its claim. */
const AVAILABLE_SHARE_MIN = 0.2;

export class Claims {
  /** By node ID, least recently renewed first. */
  readonly #claims = new Map<string, Claim>();

  get isEmpty(): boolean {
    return this.#claims.size === 0;
  }

  /** `uuids` is oldest first. */
  inherit(uuids: readonly string[], dueMs: number): void {
    for (const uuid of uuids) this.#put(uuid, { uuids: [uuid], dueMs, isInherited: true });
  }

  /** Replaces the peer's claim. */
  claim(peer: string, uuids: readonly string[], dueMs: number): void {
    for (const uuid of uuids) if (this.#claims.get(uuid)?.isInherited === true) this.#claims.delete(uuid);
    this.#put(peer, { uuids, dueMs });
  }

  expire(nowMs: number, { availableBytes, totalBytes }: Space): void {
    const graceMs = availableBytes < totalBytes * AVAILABLE_SHARE_MIN ? LATE_MS : ABANDONED_MS;
    for (const [peer, { dueMs }] of this.#claims) if (nowMs > dueMs + graceMs) this.#claims.delete(peer);
  }

  /** Drops every claim but those of running transfers. */
  dropIdle(): void {
    for (const [peer, { dueMs }] of this.#claims) if (dueMs !== Infinity) this.#claims.delete(peer);
  }

  has(uuid: string): boolean {
    return this.#claims.values().some(({ uuids }) => uuids.includes(uuid));
  }

  #put(key: string, claim: Claim): void {
    this.#claims.delete(key);
    this.#claims.set(key, claim);
    for (const [oldest, { dueMs }] of this.#claims)
      if (this.#claims.size > CLAIMS_MAX && dueMs !== Infinity) this.#claims.delete(oldest);
  }
}
