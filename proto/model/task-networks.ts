// The networks that a task spec names. Managers store their IDs there. The ingress network is never among them: a task is on it
// because of its ports.

import type { WholeTaskSpec } from "./objects.ts";

export function isOnNetwork({ networks }: WholeTaskSpec, networkId: string): boolean {
  return networks.some(({ target }) => target === networkId);
}
