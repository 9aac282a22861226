// Finds the first source that has an image's manifest. Other nodes get a head start, so that the registry serves an
// image only once. A node that is still fetching may be unable to reach the registry, so no node relies on just one of
// the two.

import { childSignal, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import type { Descriptor, Origin } from "../content.ts";

export interface SourceSearch {
  readonly digest: string;
  readonly registry: Origin;
  /** Requests the manifest from the registry. */
  readonly resolve: (signal: AbortSignal) => Promise<Descriptor>;
  /** Queries the leader for the nodes that have the image or are fetching it. */
  readonly peers: (signal: AbortSignal) => Promise<readonly Origin[]>;
  /** The image was built or loaded on a node, so its registry is tried only after the other nodes have failed. */
  readonly isLocal: boolean;
  readonly clock: Clock;
}

export interface ImageSource {
  readonly root: Descriptor;
  /** The origin that responded comes first. */
  readonly origins: readonly Origin[];
}

const HEAD_START_MS = 3_000;
/**
 * A node needs about three registry requests before it can serve a manifest, so a slow registry extends the head start.
 */
const SLOW_REGISTRY_FACTOR = 2;
const RECHECK_MS = 2_000;

/** Rejects with the registry's error when no other node has the manifest either. */
export async function firstSource(search: SourceSearch, parent: AbortSignal): Promise<ImageSource> {
  const { clock, registry, resolve } = search;
  const near = await search.peers(parent);
  using child = childSignal(parent);
  const { signal } = child;
  const fromPeers = sourceAmong(near, search, signal);
  const recheck = fromLaterPeers(search, signal);
  const fromRegistry = async (): Promise<ImageSource> => {
    const waitForPeers = async (ms: number): Promise<ImageSource | undefined> =>
      Promise.race([fromPeers, clock.sleep(ms, signal).then(() => undefined)]);
    const early = await (search.isLocal ? fromPeers : waitForPeers(HEAD_START_MS));
    if (early !== undefined) return early;
    const startMs = clock.monotonicMs();
    let root: Descriptor;
    try {
      root = await resolve(signal);
    } catch (error) {
      const late = await fromPeers;
      if (late === undefined) throw error;
      return late;
    }
    const late = await waitForPeers(SLOW_REGISTRY_FACTOR * (clock.monotonicMs() - startMs));
    return late ?? { root, origins: [registry, ...near] };
  };
  try {
    return await Promise.race([fromRegistry(), fromPeers.then((found) => found ?? recheck), recheck]);
  } finally {
    child.abort();
  }
}

/** For an image that no registry has. A new leader may not know its sources yet, so the error allows a retry. */
export async function peerSource(
  search: Pick<SourceSearch, "digest" | "peers">,
  signal: AbortSignal,
): Promise<ImageSource> {
  const found = await sourceAmong(await search.peers(signal), search, signal);
  if (found === undefined) throw unavailable('no other node provides the data (check with "tsswarm network doctor")');
  return found;
}

/** Polls until another node has the image, because a node that started later may finish first. */
async function fromLaterPeers(search: SourceSearch, parent: AbortSignal): Promise<ImageSource> {
  const { clock, peers } = search;
  for (;;) {
    await clock.sleep(RECHECK_MS, parent);
    const deadline = { clock, ms: HEAD_START_MS, what: "querying other nodes", parent };
    try {
      const found = await withDeadline(deadline, async (signal) => sourceAmong(await peers(signal), search, signal));
      if (found !== undefined) return found;
    } catch (error) {
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
    }
  }
}

async function sourceAmong(
  near: readonly Origin[],
  { digest, registry }: { readonly digest: string; readonly registry?: Origin },
  signal: AbortSignal,
): Promise<ImageSource | undefined> {
  for (const origin of near) {
    try {
      const { bytes, mediaType } = await origin.manifest(digest, signal);
      return { root: { digest, mediaType, sizeBytes: bytes.length }, origins: near.concat(registry ?? []) };
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
    }
  }
  return undefined;
}
