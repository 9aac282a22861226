// Determines which of this node's images the cluster needs. The result is never stored, so it cannot go stale and needs
// no disk space.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { HeldImage, NeededImage } from "../../../proto/gen/blobs.ts";
import type { ClusterNeeds } from "./service-images.ts";

export interface ClusterNeedsOptions {
  /** Whether this node belongs to a cluster, connected or not. */
  readonly isMember: () => boolean;
  /**
   * Queries this node's own manager if it is the only one, because on a full disk it may be unable to maintain a
   * session.
   */
  readonly querySoleManager?: (images: readonly HeldImage[]) => readonly NeededImage[] | undefined;
  readonly queryLeader: (images: readonly HeldImage[], signal: AbortSignal) => Promise<readonly NeededImage[]>;
}

export function clusterNeeds({ queryLeader, querySoleManager, isMember }: ClusterNeedsOptions): ClusterNeeds {
  return async (images, signal) => {
    if (!isMember()) return [];
    try {
      return querySoleManager?.(images) ?? (await queryLeader(images, signal));
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      return "unknown";
    }
  };
}
