// Distinguishes nodes that have registered from those that only got a certificate and never connected.

import type { NormalizedNode } from "./objects.ts";

/** Every daemon reports its hostname when it registers. */
export function hasRegistered(node: NormalizedNode): boolean {
  return node.description.hostname !== "";
}
