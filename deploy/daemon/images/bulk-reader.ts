// Reads a TLS connection in large chunks. Node would allocate each record of 16 KiB, and passing those on one by one
// wakes the receiving program far more often.

import { Readable } from "node:stream";
import { type ConnectionOptions, type TLSSocket, connect } from "node:tls";
import type { Clock } from "../../../proto/base/clock.ts";

/** Below 128 KiB, from where malloc maps fresh pages. */
const CHUNK_BYTES = 122_880;
const RECORD_BYTES = 16_384;
/** How long data waits for its chunk to fill. */
const LINGER_MS = 2;
const QUEUED_MAX = 4;

/** `chunks` ends when the connection closes, whatever the cause. `socket.errored` has that. */
export function connectForBulk(
  options: ConnectionOptions,
  clock: Clock,
): { readonly socket: TLSSocket; readonly chunks: AsyncIterable<Buffer> } {
  const chunks = new Readable({ objectMode: true, highWaterMark: QUEUED_MAX, read: () => void socket.resume() });
  /** The unused end of the current allocation, of which the first `filled` bytes have been received. */
  let space = Buffer.alloc(0);
  let filled = 0;
  let cancelLinger: (() => void) | undefined;
  const flush = (): void => {
    cancelLinger?.();
    cancelLinger = undefined;
    if (filled === 0) return;
    const chunk = space.subarray(0, filled);
    [space, filled] = [space.subarray(filled), 0];
    if (!chunks.push(chunk)) socket.pause();
  };
  const buffer = (): Buffer => {
    if (space.length - filled < RECORD_BYTES) {
      flush();
      space = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    }
    return space.subarray(filled);
  };
  const callback = (bytes: number): boolean => {
    filled += bytes;
    cancelLinger ??= clock.after(LINGER_MS, flush);
    return true;
  };
  const reading = { ...options, onread: { buffer, callback } };
  const socket: TLSSocket = connect(reading);
  socket.on("error", () => undefined).once("end", () => socket.destroy());
  socket.once("close", () => {
    flush();
    chunks.push(null);
  });
  return { socket, chunks };
}
