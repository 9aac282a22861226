// One HTTP/2 request (RFC 9113) on its own connection to a daemon's Unix socket. node:http2 loads TLS and crypto, which
// takes longer than the rest of a command. One small request needs no multiplexing and no flow control for sending.

import { type Socket, connect } from "node:net";
import { type Headers, decodeHeaders, encodeHeaders } from "./hpack.ts";

/** The protocol's default, which also limits the request's body. */
export const FRAME_BYTES_MAX = 16_384;
/** The protocol's default. It limits the data that is buffered for a slow reader. */
const WINDOW_BYTES = 65_535;
const TRAILERS_BYTES_MAX = 65_536;
const FRAME_HEADER_BYTES = 9;

const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/** Sets HEADER_TABLE_SIZE (1) and ENABLE_PUSH (2) to 0. */
const SETTINGS = [0, 1, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0];
const TYPE = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, window: 8, continuation: 9 } as const;
const FLAG = { endStream: 0x01, ack: 0x01, endHeaders: 0x04, padded: 0x08, priority: 0x20 } as const;
const CANCEL = [0, 0, 0, 8];
const CONNECTION = 0;
const STREAM = 1;

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

export class Http2Request {
  readonly #socket: Socket;
  readonly #unread: Buffer[] = [];
  #partial: Buffer = Buffer.alloc(0);
  /** Set from the first frame of the header block that ends the response. */
  #lastBlock: Buffer | undefined;
  #outcome: Headers | Error | undefined;
  #wake: (() => void) | undefined;

  constructor(path: string, headers: Headers, body: Buffer) {
    this.#socket = connect({ path })
      .on("data", (piece: Buffer) => this.#receive(piece))
      .on("error", (error) => this.#end(error))
      .on("end", () => this.#end(new Error("Connection dropped")));
    const frames = [
      { type: TYPE.settings, flags: 0, stream: CONNECTION, payload: Buffer.from(SETTINGS) },
      { type: TYPE.headers, flags: FLAG.endHeaders, stream: STREAM, payload: encodeHeaders(headers) },
      { type: TYPE.data, flags: FLAG.endStream, stream: STREAM, payload: body },
    ];
    this.#socket.write(Buffer.concat([Buffer.from(PREFACE), ...frames.map(encodeFrame)]));
  }

  /** The headers that ended the response. Empty until then. */
  get trailers(): Headers {
    return this.#outcome instanceof Error ? {} : (this.#outcome ?? {});
  }

  /** Yields the response's body. Throws if it does not end with trailers. */
  async *body(): AsyncGenerator<Buffer> {
    let readBytes = 0;
    while (this.#unread.length > 0 || this.#outcome === undefined) {
      const piece = this.#unread.shift();
      if (piece === undefined) {
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      readBytes += piece.length;
      if (readBytes > WINDOW_BYTES / 2) {
        const payload = Buffer.alloc(4);
        payload.writeUInt32BE(readBytes);
        this.#send([CONNECTION, STREAM].map((stream) => ({ type: TYPE.window, flags: 0, stream, payload })));
        readBytes = 0;
      }
      yield piece;
    }
    if (this.#outcome instanceof Error) throw this.#outcome;
  }

  /** Does nothing once the response has arrived. */
  cancel(reason?: Error): void {
    if (this.#outcome === undefined) this.#end(reason ?? new Error("the request was cancelled"));
  }

  #end(outcome: Headers | Error): void {
    if (this.#outcome !== undefined) return;
    // A daemon keeps a connection and its calls if the socket merely closes.
    const reset = { type: TYPE.reset, flags: 0, stream: STREAM, payload: Buffer.from(CANCEL) };
    const goAway = { type: TYPE.goAway, flags: 0, stream: CONNECTION, payload: Buffer.alloc(8) };
    this.#send(outcome instanceof Error ? [reset, goAway] : [goAway]);
    this.#outcome = outcome;
    this.#socket.destroySoon();
    this.#wake?.();
  }

  #send(frames: readonly Frame[]): void {
    if (this.#socket.writable) this.#socket.write(Buffer.concat(frames.map(encodeFrame)));
  }

  #receive(piece: Buffer): void {
    let bytes = this.#partial.length === 0 ? piece : Buffer.concat([this.#partial, piece]);
    try {
      while (this.#outcome === undefined) {
        const frame = decodeFrame(bytes);
        if (frame === undefined) break;
        bytes = bytes.subarray(FRAME_HEADER_BYTES + frame.payload.length);
        this.#handle(frame);
      }
    } catch (error) {
      this.#end(error as Error);
    }
    this.#partial = bytes;
    this.#wake?.();
  }

  #handle(frame: Frame): void {
    const { type, flags, payload } = frame;
    const has = (flag: number): boolean => (flags & flag) !== 0;
    // No daemon sends these.
    if (has(FLAG.padded | FLAG.priority)) throw new Error("the response has padding or a priority");
    switch (type) {
      case TYPE.data:
        this.#unread.push(payload);
        if (has(FLAG.endStream)) throw new Error("the response has no trailers");
        return;
      case TYPE.headers:
      case TYPE.continuation:
        if (this.#lastBlock === undefined && !has(FLAG.endStream)) return;
        this.#lastBlock = this.#lastBlock === undefined ? payload : Buffer.concat([this.#lastBlock, payload]);
        if (this.#lastBlock.length > TRAILERS_BYTES_MAX) throw new Error("the response's trailers are too long");
        if (has(FLAG.endHeaders)) this.#end(decodeHeaders(this.#lastBlock));
        return;
      case TYPE.settings:
        if (!has(FLAG.ack)) this.#send([{ ...frame, flags: FLAG.ack, payload: Buffer.alloc(0) }]);
        return;
      case TYPE.ping:
        this.#send([{ ...frame, flags: FLAG.ack }]);
        return;
      case TYPE.reset:
        throw new Error(`the stream was reset with code ${payload.readUInt32BE()}`);
      case TYPE.goAway:
        // The daemon may still finish a stream that it has accepted.
        if (payload.readUInt32BE() < STREAM) throw new Error("the stream was refused");
        return;
      default:
      // Window updates do not matter, and the protocol requires ignoring unknown types.
    }
  }
}

function encodeFrame({ type, flags, stream, payload }: Frame): Buffer {
  const bytes = Buffer.alloc(FRAME_HEADER_BYTES + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes.set([type, flags], 3);
  bytes.writeUInt32BE(stream, 5);
  bytes.set(payload, FRAME_HEADER_BYTES);
  return bytes;
}

/** Returns undefined if the first frame is incomplete. */
function decodeFrame(bytes: Buffer): Frame | undefined {
  if (bytes.length < FRAME_HEADER_BYTES) return undefined;
  const length = bytes.readUIntBE(0, 3);
  if (length > FRAME_BYTES_MAX) throw new Error("the response is not HTTP/2");
  const payload = bytes.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + length);
  if (payload.length < length) return undefined;
  return { type: bytes.readUInt8(3), flags: bytes.readUInt8(4), stream: bytes.readUInt32BE(5), payload };
}
