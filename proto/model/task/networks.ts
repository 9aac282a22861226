// The networks in a task spec, which managers store as IDs. The ingress network is never listed: published ports put a
// task on it.

import type { NormalizedTaskSpec } from "../objects.ts";

export function isOnNetwork({ networks }: NormalizedTaskSpec, networkId: string): boolean {
  return networks.some(({ target }) => target === networkId);
}
