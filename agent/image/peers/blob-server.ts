// Serves image content to other nodes of the cluster, even while this node is still downloading it. The leader decides
// who may read an image, and this node limits how many it serves at once.

import { childSignal } from "../../../proto/base/abort.ts";
import { inChunks } from "../../../proto/base/bytes.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, exhausted, invalid, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import { BlobChunk, type BlobsService, type ReadBlobRequest } from "../../../proto/gen/blobs.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { ManifestBytes } from "../content.ts";
import { contentKindOf } from "./image-content.ts";
import type { ReadAuthorizer } from "./read-authorizer.ts";

/** Read access to the image store. */
export interface ContentSource {
  /** Rejects with NotFound. */
  manifest(digest: string): Promise<ManifestBytes>;
  /** Streams a blob from an offset, even while it is being downloaded. Throws NotFound. */
  blob(digest: string, range: { readonly from: number }, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

export interface BlobServerOptions {
  readonly held: ContentSource;
  readonly rights: Pick<ReadAuthorizer, "check">;
  /**
   * Returns a token for the image's fetch in progress, which may still deliver missing content. Undefined if there is
   * none.
   */
  readonly fetchOf: (image: string) => object | undefined;
  readonly clock: Clock;
}

/** With more nodes at once, each would get less bandwidth than another source could offer. */
export const NODES_MAX = 6;
const READS_OF_NODE_MAX = 16;
/** How often to poll for content that has not arrived yet. */
const POLL_MS = 100;
/** The interval between keepalive messages to a waiting reader. */
const KEEPALIVE_MS = 2_000;
/** Size limit for the data in one message. */
const CHUNK_BYTES_MAX = 1_048_576;

export class BlobServer {
  readonly handlers: Handlers<BlobsService>;
  readonly #options: BlobServerOptions;
  /** The number of calls in progress, by node, including those that wait for the leader's permission. */
  readonly #calls = new Map<string, number>();
  /** The same for permitted calls. Invariant: at most NODES_MAX nodes. */
  readonly #readers = new Map<string, number>();

  constructor(options: BlobServerOptions) {
    this.#options = options;
    this.handlers = { read: (request, context) => this.#read(request, context) };
  }

  async *#read(request: ReadBlobRequest, { caller, signal }: CallContext): AsyncGenerator<BlobChunk, void, undefined> {
    if (caller.kind !== "node")
      throw new SwarmError("PermissionDenied", "only cluster nodes may fetch images from this node");
    if (request.offset < 0) throw invalid(`invalid offset ${request.offset}: must not be negative`);
    const { nodeId } = caller;
    const { rights } = this.#options;
    using held = new DisposableStack();
    if (this.#isFullFor(nodeId) || (this.#calls.get(nodeId) ?? 0) >= READS_OF_NODE_MAX) throw busy();
    held.defer(count(this.#calls, nodeId));
    yield KEEPALIVE;
    await rights.check(nodeId, request.image, signal);
    if (this.#isFullFor(nodeId)) throw busy();
    held.defer(count(this.#readers, nodeId));
    for await (const chunk of this.#part(request, signal)) {
      // Permission may be revoked during a large transfer.
      await rights.check(nodeId, request.image, signal);
      yield chunk;
    }
  }

  #isFullFor(nodeId: string): boolean {
    return !this.#readers.has(nodeId) && this.#readers.size >= NODES_MAX;
  }

  /** Waits for content that has not arrived yet. */
  async *#part(request: ReadBlobRequest, signal: AbortSignal): AsyncGenerator<BlobChunk, void, undefined> {
    const { clock, fetchOf } = this.#options;
    const { digest, image } = request;
    // Wait for the current fetch only, because the next one may be directed to the node that is waiting here.
    const fetch = fetchOf(image);
    let signMs = clock.monotonicMs();
    for (;;) {
      // Check this before the lookup, so that the next iteration finds content that arrives in between.
      const mayCome = fetch !== undefined && fetchOf(image) === fetch;
      const part = await this.#begin(request, signal);
      if (part !== undefined) {
        yield* part;
        return;
      }
      if (!mayCome) throw notFound(`content ${digest} of image ${image} not found on this node`);
      await clock.sleep(POLL_MS, signal);
      if (clock.monotonicMs() - signMs < KEEPALIVE_MS) continue;
      signMs = clock.monotonicMs();
      yield KEEPALIVE;
    }
  }

  /** Returns undefined if this node does not have the content. */
  async #begin(
    { digest, image, offset }: ReadBlobRequest,
    signal: AbortSignal,
  ): Promise<AsyncIterable<BlobChunk> | undefined> {
    const { held } = this.#options;
    const kind = await contentKindOf(image, digest, (each) => ifHere(() => held.manifest(each)));
    if (kind === "manifest") {
      const found = await ifHere(() => held.manifest(digest));
      return found && manifestChunks(found, offset);
    }
    if (kind === undefined) return undefined;
    const pieces = held.blob(digest, { from: offset }, signal)[Symbol.asyncIterator]();
    const first = await ifHere(() => pieces.next());
    return first && this.#chunks(first, pieces, signal);
  }

  /** Sends keepalives while waiting for the next chunk, which may still be downloading. */
  async *#chunks(
    first: IteratorResult<Uint8Array>,
    pieces: AsyncIterator<Uint8Array>,
    signal: AbortSignal,
  ): AsyncGenerator<BlobChunk, void, undefined> {
    const { clock } = this.#options;
    try {
      for (let piece = first; piece.done !== true;) {
        yield* split(piece.value);
        const next = pieces.next();
        for (;;) {
          const found = await beforeKeepalive(next, { clock, signal });
          if (found !== undefined) {
            piece = found;
            break;
          }
          yield KEEPALIVE;
        }
      }
    } finally {
      void pieces.return?.().catch(() => undefined);
    }
  }
}

function busy(): SwarmError {
  return exhausted("this node is serving images to too many nodes: try another one");
}

/** Adds one to a node's count until the returned function is called. */
function count(counts: Map<string, number>, nodeId: string): () => void {
  counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  return () => {
    const rest = (counts.get(nodeId) ?? 0) - 1;
    if (rest > 0) counts.set(nodeId, rest);
    else counts.delete(nodeId);
  };
}

const KEEPALIVE: BlobChunk = BlobChunk.create();

/** Returns undefined if the promise is still pending when the next keepalive is due. */
async function beforeKeepalive<T>(
  promise: Promise<T>,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<T | undefined> {
  const over = childSignal(signal);
  const pause = clock.sleep(KEEPALIVE_MS, over.signal).then(() => undefined);
  try {
    return await Promise.race([promise, pause]);
  } finally {
    over.abort();
    over.release();
    pause.catch(() => undefined);
  }
}

async function ifHere<T>(find: () => Promise<T>): Promise<T | undefined> {
  try {
    return await find();
  } catch (error) {
    if (isSwarmError(error, "NotFound")) return undefined;
    throw error;
  }
}

async function* manifestChunks(
  { bytes, mediaType }: ManifestBytes,
  offset: number,
): AsyncGenerator<BlobChunk, void, undefined> {
  await Promise.resolve();
  for (const chunk of split(bytes.subarray(offset))) yield { ...chunk, mediaType };
}

function* split(bytes: Uint8Array): Generator<BlobChunk, void, undefined> {
  for (const chunk of inChunks(bytes, CHUNK_BYTES_MAX)) yield { data: chunk, mediaType: "" };
}
