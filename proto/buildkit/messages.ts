// gRPC message framing on an HTTP/2 stream, for client and server. Builds cannot use the gRPC library, because it
// cannot be the client on a connection that the peer opened.

import type { Http2Stream, SessionOptions } from "node:http2";
import { GrpcError, STATUS } from "./error.ts";

const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
const PREFIX_BYTES = 5;

/** The flow control window, per stream and per connection. */
export const WINDOW_BYTES = 1_048_576;

/** The header limits are high because each .dockerignore line is sent as a header. */
export const HTTP2_OPTIONS: SessionOptions = {
  maxHeaderListPairs: 65_536,
  maxSendHeaderBlockLength: 4 * 1024 * 1024,
  maxSessionMemory: 128,
  settings: { initialWindowSize: WINDOW_BYTES, maxConcurrentStreams: 1_024, maxHeaderListSize: 4 * 1024 * 1024 },
};

export interface Codec<T> {
  encode(message: NoInfer<T>): { finish(): Uint8Array };
  decode(bytes: Uint8Array): T;
}

/** Breaking out of a loop leaves the remaining messages for the next loop. */
export interface Messages<In, Out> extends AsyncIterable<In> {
  /** Resolves when the stream can accept more. Messages sent after the call has ended are dropped. */
  send(message: Out): Promise<void>;
}

export function messageStream<In, Out>(
  stream: Http2Stream,
  incoming: AsyncIterator<In>,
  codec: Codec<Out>,
): Messages<In, Out> {
  let room: PromiseWithResolvers<void> | undefined;
  const wake = (): void => {
    room?.resolve();
    room = undefined;
  };
  // Errors are reported to the reader.
  for (const event of ["drain", "close", "aborted", "error"]) stream.on(event, wake);
  return {
    [Symbol.asyncIterator]: () => ({ next: () => incoming.next() }),
    async send(message) {
      if (!stream.writable || stream.write(framed(codec.encode(message).finish()))) return;
      room ??= Promise.withResolvers();
      await room.promise;
    },
  };
}

export function framed(message: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  bytes[0] = 0;
  bytes.writeUInt32BE(message.length, 1);
  bytes.set(message, PREFIX_BYTES);
  return bytes;
}

export async function* decodeFrames<T>(
  pieces: AsyncIterable<Buffer>,
  codec: Pick<Codec<T>, "decode">,
): AsyncGenerator<T> {
  let held: Buffer[] = [];
  let heldBytes = 0;
  let wantedBytes = PREFIX_BYTES;
  for await (const piece of pieces) {
    held.push(piece);
    heldBytes += piece.length;
    if (heldBytes < wantedBytes) continue;
    let bytes = heldBytes === piece.length ? piece : Buffer.concat(held);
    for (wantedBytes = sizeOf(bytes); wantedBytes <= bytes.length; wantedBytes = sizeOf(bytes)) {
      yield codec.decode(bytes.subarray(PREFIX_BYTES, wantedBytes));
      bytes = bytes.subarray(wantedBytes);
    }
    held = [bytes];
    heldBytes = bytes.length;
  }
  if (heldBytes > 0) throw new GrpcError(STATUS.unavailable, "the connection ended in the middle of a message");
}

function sizeOf(bytes: Buffer): number {
  if (bytes.length < PREFIX_BYTES) return PREFIX_BYTES;
  if (bytes[0] !== 0) throw new GrpcError(STATUS.unimplemented, "compressed messages are not supported");
  const sizeBytes = bytes.readUInt32BE(1);
  if (sizeBytes > MESSAGE_BYTES_MAX) throw new GrpcError(STATUS.exhausted, "a message is larger than 16 MiB");
  return PREFIX_BYTES + sizeBytes;
}

/** Reads to the end of a stream that should contain one message. */
export async function singleMessage<T>(messages: AsyncIterable<T>): Promise<T> {
  let last: T | undefined;
  for await (const message of messages) last = message;
  if (last === undefined) throw new GrpcError(STATUS.unknown, "the call ended without a message");
  return last;
}
