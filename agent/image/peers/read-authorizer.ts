// Checks with the leader whether another node may read an image from this one, and caches permission briefly.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";

export interface ReadAuthorizerOptions {
  /** Rejects if the leader is unavailable. */
  readonly authorize: (nodeId: string, image: string, signal: AbortSignal) => Promise<boolean>;
  readonly clock: Clock;
}

/** How long a revoked permission may remain in effect. */
export const FRESH_MS = 10_000;
/** The same limit while there is no leader. */
export const STALE_MS = 60_000;
const REMEMBERED_MAX = 1_000;

export class ReadAuthorizer {
  readonly #options: ReadAuthorizerOptions;
  /** When the leader last granted permission, by "node image", oldest first. */
  readonly #given = new BoundedMap<string, number>(REMEMBERED_MAX);

  constructor(options: ReadAuthorizerOptions) {
    this.#options = options;
  }

  /** Throws PermissionDenied if the node may not read the image, or Unavailable if that cannot be determined. */
  async check(nodeId: string, image: string, signal: AbortSignal): Promise<void> {
    const { authorize, clock } = this.#options;
    const key = `${nodeId} ${image}`;
    const ageMs = clock.monotonicMs() - (this.#given.get(key) ?? -Infinity);
    if (ageMs < FRESH_MS) return;
    let isAllowed: boolean;
    try {
      isAllowed = await authorize(nodeId, image, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (ageMs < STALE_MS && isSwarmError(error)) return;
      throw error;
    }
    this.#given.delete(key);
    if (!isAllowed) throw new SwarmError("PermissionDenied", `no task on node ${nodeId} uses image ${image}`);
    this.#given.set(key, clock.monotonicMs());
  }
}
