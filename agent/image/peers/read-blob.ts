// Reads one blob or manifest from one node, with timeouts for a node that does not respond or that stops sending.

import { abortable, childSignal } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type ErrorCode, SwarmError } from "../../../proto/base/errors.ts";
import type { BlobChunk, BlobsService, ImageSource, ReadBlobRequest } from "../../../proto/gen/blobs.ts";
import type { Client } from "../../../proto/rpc/methods.ts";

export interface PeerLink {
  readonly client: Client<typeof BlobsService>;
  close(): void;
}

export interface BlobReaderOptions {
  /** Connects on first use. */
  readonly dial: (source: ImageSource) => PeerLink;
  readonly clock: Clock;
}

/** Timeout for the first message from a node not yet known to be reachable, because a firewall may drop connections. */
export const FIRST_MESSAGE_TIMEOUT_MS = 1_500;
/** Timeout for each later message. A node that is itself waiting for the content sends keepalives every few seconds. */
export const IDLE_TIMEOUT_MS = 10_000;
/** Timeout for receiving only keepalives: the node is up, but its own download has stalled. */
export const STALL_MS = 60_000;

/**
 * Yields the non-empty messages. Throws DeadlineExceeded if the node never responds, Unavailable if it stops sending,
 * or the node's own error.
 */
export async function* readPeerBlob(
  { clock, dial }: BlobReaderOptions,
  options: { readonly source: ImageSource; readonly request: ReadBlobRequest; readonly isThere: boolean },
  parent: AbortSignal,
): AsyncGenerator<BlobChunk, void, undefined> {
  const { isThere, request, source } = options;
  const child = childSignal(parent);
  const link = dial(source);
  const messages = link.client.read(request, { signal: child.signal })[Symbol.asyncIterator]();
  const next = async (ms: number, code?: ErrorCode): Promise<IteratorResult<BlobChunk>> => {
    const cancel = clock.after(ms, () => child.abort(silent(source, ms, code)));
    try {
      return await abortable(messages.next(), child.signal);
    } finally {
      cancel();
    }
  };
  try {
    let gotMs = clock.monotonicMs();
    const first = isThere ? next(IDLE_TIMEOUT_MS) : next(FIRST_MESSAGE_TIMEOUT_MS, "DeadlineExceeded");
    for (let message = await first; message.done !== true; message = await next(IDLE_TIMEOUT_MS)) {
      const nowMs = clock.monotonicMs();
      if (message.value.data.length === 0 && message.value.mediaType === "") {
        if (nowMs - gotMs > STALL_MS) throw silent(source, STALL_MS);
        continue;
      }
      yield message.value;
      gotMs = clock.monotonicMs();
    }
  } finally {
    child.abort(new SwarmError("Cancelled", "the read is no longer needed"));
    child.release();
    void messages.return?.().catch(() => undefined);
    link.close();
  }
}

function silent({ addr, nodeName }: ImageSource, ms: number, code: ErrorCode = "Unavailable"): SwarmError {
  return new SwarmError(code, `node ${nodeName} (${addr}) sent nothing for ${ms / 1000} s`);
}
