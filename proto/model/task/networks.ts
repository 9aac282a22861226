// The networks in a task spec, which managers store as IDs. The ingress network is never listed: published ports put a
// task on it.

import type { NetworkAttachmentConfig } from "../../gen/specs.ts";
import type { NormalizedTaskSpec } from "../objects.ts";

/**
 * The name and ID of each node's default bridge in a task spec. It is no stored network: a node connects its tasks to
 * the bridge whether or not they name it.
 */
export const DEFAULT_BRIDGE = "bridge";

/** The attachments to stored networks. */
export function clusterAttachments({ networks }: NormalizedTaskSpec): readonly NetworkAttachmentConfig[] {
  return networks.filter(({ target }) => target !== DEFAULT_BRIDGE);
}

export function isOnNetwork({ networks }: NormalizedTaskSpec, networkId: string): boolean {
  return networks.some(({ target }) => target === networkId);
}
