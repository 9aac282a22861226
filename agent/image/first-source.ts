// Finds the first source that has an image's manifest. Other nodes get a head start, so that a registry sends an image once. But a node
// that is still fetching may not reach the registry, so no node waits for only one of the two.

import { childOf, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import type { Descriptor, Origin } from "./content.ts";

export interface SourceSearch {
  readonly digest: string;
  readonly registry: Origin;
  /** Asks the registry for the manifest. */
  readonly resolve: (signal: AbortSignal) => Promise<Descriptor>;
  /** Asks the leader for the nodes that have the image or are fetching it. */
  readonly peers: (signal: AbortSignal) => Promise<readonly Origin[]>;
  /** It was built or loaded on a node: the registry in its name is asked only after the other nodes have failed. */
  readonly isLocal: boolean;
  readonly clock: Clock;
}

export interface ImageSource {
  readonly root: Descriptor;
  /** The one that answered comes first. */
  readonly origins: readonly Origin[];
}

const HEAD_START_MS = 3_000;
/** A node passes a manifest on after about three requests to the registry, so a slow registry extends its head start. */
const SLOW_REGISTRY_FACTOR = 2;
const RECHECK_MS = 2_000;

/** Rejects with the registry's error when no other node has the manifest either. */
export async function firstSource(search: SourceSearch, parent: AbortSignal): Promise<ImageSource> {
  const { clock, registry, resolve } = search;
  const near = await search.peers(parent);
  const child = childOf(parent);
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
    child.release();
  }
}

/** A node that started later may have the whole image by now. Runs until one does. */
async function fromLaterPeers(search: SourceSearch, parent: AbortSignal): Promise<ImageSource> {
  const { clock, peers } = search;
  for (;;) {
    await clock.sleep(RECHECK_MS, parent);
    const deadline = { clock, ms: HEAD_START_MS, what: "asking other nodes", parent };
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
  { digest, registry }: SourceSearch,
  signal: AbortSignal,
): Promise<ImageSource | undefined> {
  for (const origin of near) {
    try {
      const { bytes, mediaType } = await origin.manifest(digest, signal);
      return { root: { digest, mediaType, sizeBytes: bytes.length }, origins: [...near, registry] };
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
    }
  }
  return undefined;
}
