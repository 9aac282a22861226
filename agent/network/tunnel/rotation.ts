// Decides the next step of replacing this node's WireGuard key. The node announces its next key, the other nodes add it
// as a peer, and then it switches. Pure.

import type { NodeEntry } from "../../../proto/gen/networks.ts";

/** Time for the other nodes to apply the table that has the next key. */
const GRACE_MS = 1_000;
/** Two nodes that switch at once would both start a handshake, and WireGuard would retry only after five seconds. */
const STAGGER_MS = 400;
const STAGGERED_MAX = 100;

export type RotationStep =
  | { readonly kind: "none" }
  | { readonly kind: "announce" }
  /** Switch once the next key has been in the table for this long. */
  | { readonly kind: "switch"; readonly afterMs: number };

export interface Rotation {
  readonly own: NodeEntry;
  readonly nodes: Iterable<NodeEntry>;
  /** This node's public keys. */
  readonly current: string;
  readonly next: string | undefined;
}

export function rotationStep({ current, next, nodes, own }: Rotation): RotationStep {
  const { tunnel } = own;
  // A table with another key is behind, and its request is for a key that is already gone.
  if (tunnel?.publicKey !== current) return { kind: "none" };
  if (next === undefined) return { kind: tunnel.rotateKey ? "announce" : "none" };
  if (tunnel.nextPublicKey !== next) return { kind: "none" };
  const rank = [...nodes].filter((node) => node.tunnel !== undefined && node.id < own.id).length;
  return { kind: "switch", afterMs: GRACE_MS + (rank % STAGGERED_MAX) * STAGGER_MS };
}
