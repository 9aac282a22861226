// Establishes that a repository really has the layers that its images list. Nodes reuse a layer by its digest or diff
// ID, so an image that merely named another stack's layer would get its files. The layer is hashed, but not stored.

import { createHash } from "node:crypto";
import { decompress } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import { cached } from "../../../proto/base/cached.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { Descriptor, Origin } from "../content.ts";
import { invalidImage } from "../image-config.ts";

export interface ListedLayer {
  readonly blob: Descriptor;
  readonly diffId: string;
}

const REMEMBERED_MAX = 20_000;
/** These two are for each user. */
const DOWNLOADS_MAX = 3;
const PENDING_MAX = 2_000;
const LAYER_MS = 30 * 60_000;
const ATTEMPTS_MAX = 5;
const TAR_BLOCK_BYTES = 512;
/** No deployer can publish there. */
const OFFICIAL = "docker.io/library/";

export class LayerProofs {
  readonly #clock: Clock;
  readonly #proven = new BoundedMap<string, true>(REMEMBERED_MAX);
  readonly #ofUser = new Map<string, { readonly slots: Semaphore; readonly pending: Map<string, Promise<void>> }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Accepts the layers of an image that its user has access to. This spares a new leader from downloading them all. */
  async assume(
    origin: Origin,
    digest: string,
    read: () => Promise<{ readonly layers: readonly ListedLayer[] }>,
  ): Promise<void> {
    const key = `${origin.repository} ${digest}`;
    if (this.#isProven(key)) return;
    try {
      for (const layer of (await read()).layers) this.#proven.set(keyOf(origin, layer), true);
      this.#proven.set(key, true);
    } catch (error) {
      // The registry may have deleted that image. Its layers are then downloaded like any others.
      if (!isSwarmError(error)) throw error;
    }
  }

  #isProven(key: string): boolean {
    return key.startsWith(OFFICIAL) || this.#proven.has(key);
  }

  /** A download outlives its caller, so that a request that timed out succeeds when it is repeated. */
  async prove(userId: string, origin: Origin, layer: ListedLayer): Promise<void> {
    const key = keyOf(origin, layer);
    if (this.#isProven(key)) return;
    const { pending, slots } = cached(this.#ofUser, userId, () => ({
      slots: new Semaphore(DOWNLOADS_MAX),
      pending: new Map<string, Promise<void>>(),
    }));
    if (pending.size >= PENDING_MAX)
      throw exhausted(`${PENDING_MAX} layers are already being verified: try again later`);
    await cached(pending, key, async () => {
      const limit = { clock: this.#clock, ms: LAYER_MS, what: `downloading a layer from ${origin.name}` };
      try {
        await withDeadline(limit, (signal) => slots.run(() => check(origin, layer, signal), signal));
        this.#proven.set(key, true);
      } finally {
        pending.delete(key);
        if (pending.size === 0) this.#ofUser.delete(userId);
      }
    });
  }
}

function keyOf({ repository }: Origin, { blob, diffId }: ListedLayer): string {
  return `${repository} ${blob.digest} ${diffId}`;
}

async function check(origin: Origin, { blob, diffId }: ListedLayer, signal: AbortSignal): Promise<void> {
  const [packed, plain] = [createHash("sha256"), createHash("sha256")];
  const source = download(origin, blob, (piece) => void packed.update(piece), signal);
  let bytes = 0;
  try {
    // Decompression may end before the blob does, and must not close the download.
    for await (const piece of decompress({ [Symbol.asyncIterator]: () => ({ next: () => source.next() }) })) {
      signal.throwIfAborted();
      plain.update(piece);
      bytes += piece.length;
    }
    while ((await source.next()).done !== true) signal.throwIfAborted();
  } finally {
    await source.return();
  }
  // The ID of an upper layer is the hash of a short text, which anybody could serve as a lowest layer.
  const mayBeTar = bytes === 0 || bytes >= TAR_BLOCK_BYTES;
  if (!mayBeTar || `sha256:${packed.digest("hex")}` !== blob.digest || `sha256:${plain.digest("hex")}` !== diffId)
    throw invalidImage(`${blob.digest} is not the layer ${diffId}`);
}

/** Resumes after interruptions. */
async function* download(
  origin: Origin,
  blob: Descriptor,
  onPiece: (piece: Uint8Array) => void,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void> {
  for (let from = 0, attempt = 1; from < blob.sizeBytes; attempt++) {
    if (attempt > ATTEMPTS_MAX) throw unavailable(`${origin.name} sent only a part of ${blob.digest}`);
    const before = from;
    try {
      for await (const piece of origin.blob(blob, { from }, signal)) {
        from += piece.length;
        onPiece(piece);
        yield piece;
      }
    } catch (error) {
      if (from === before || !isSwarmError(error, "Unavailable")) throw error;
    }
  }
}
