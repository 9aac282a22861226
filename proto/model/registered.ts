// Distinguishes nodes that have registered from those that only got a certificate and never connected.

import type { WholeNode } from "./objects.ts";

/** Every daemon reports its hostname when it registers. */
export function hasRegistered(node: WholeNode): boolean {
  return node.description.hostname !== "";
}
