// Hijacked connections for attach and exec. Docker hijacks them whether or not the client requested an upgrade. Clients
// rely on that: they send input after the body, and half-close while still reading.

import { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Clock } from "../../../../proto/base/clock.ts";
import { HttpError } from "./errors.ts";

const HIJACK_PATHS = /^[^?]*\/(containers\/[^?]+\/attach|exec\/[^?]+\/start)(\?|$)/;
/** The build endpoints and the tunnels. Matched by path because some clients offer "h2c" on every request. */
const UPGRADE_PATHS = /^(https?:\/\/[^/]*)?(\/v[\d.]+)?\/(grpc|session|tsswarm\/rpc|tsswarm\/nodes\/[^?]+\/dial)(\?|$)/;
const PROBE_MS = 5_000;
/** Time for the client to close first. Closing with unread input can discard the end of the response. */
const LINGER_MS = 5_000;
const LINE_BYTES_MAX = 256;
/** A result of llhttp's on_headers_complete. */
const SKIP_BODY_AND_UPGRADE = 2;

/** Node hands over a request's connection if `upgrade` is true. Chunked input without an upgrade stays plain HTTP. */
export class ApiMessage extends IncomingMessage {
  get upgrade(): boolean {
    if (this.method === "POST" && UPGRADE_PATHS.test(this.url ?? "")) return true;
    if (this.method !== "POST" || !HIJACK_PATHS.test(this.url ?? "")) return false;
    return this.headers.upgrade !== undefined || this.headers["transfer-encoding"] === undefined;
  }

  set upgrade(_requested: boolean) {
    // The parser's value is ignored.
  }
}

interface Parser {
  onIncoming: (message: IncomingMessage, keepsAlive: boolean) => number;
}

/**
 * Makes the connection's parser stop at the end of a hijacked request's header. Without an Upgrade header, it would take
 * the input after the body for another request. Node has no option for this.
 */
export function stopParsingAtHijack(socket: Socket): void {
  const { parser } = socket as Socket & { readonly parser: Parser };
  const { onIncoming } = parser;
  parser.onIncoming = (message, keepsAlive) => {
    const result = onIncoming(message, keepsAlive);
    return result === 0 && message instanceof ApiMessage && message.upgrade ? SKIP_BODY_AND_UPGRADE : result;
  };
}

/** Closes the socket when the response is complete or the client has disconnected. */
export function closeWhenDone(socket: Socket, clock: Clock): void {
  let cancel = (): void => undefined;
  // Only a write can distinguish a disconnected client from a half-closed one.
  const probe = (): void => {
    if (socket.writable && socket.writableLength === 0) socket.write("");
    cancel = clock.after(PROBE_MS, probe);
  };
  cancel = clock.after(PROBE_MS, probe);
  socket.once("finish", () => {
    cancel();
    cancel = clock.after(LINGER_MS, () => socket.destroy());
    socket.resume();
  });
  socket.once("close", () => cancel());
}

/** Reads the bytes after the header: first the body, then the input stream. */
export class RawInput {
  readonly #message: IncomingMessage;
  readonly #pieces: AsyncIterator<Buffer>;
  #held: Buffer;
  /** Bytes left in the body or in its current chunk. */
  #leftBytes: number;

  constructor(message: IncomingMessage, head: Buffer) {
    this.#message = message;
    this.#pieces = message.socket.iterator({ destroyOnReturn: false }) as AsyncIterator<Buffer>;
    this.#held = head;
    this.#leftBytes = Number(message.headers["content-length"] ?? 0);
  }

  async *body(): AsyncGenerator<Buffer> {
    yield* this.#counted();
    for (let hasMore = this.#message.headers["transfer-encoding"] !== undefined; hasMore; await this.#line()) {
      this.#leftBytes = parseInt(await this.#line(), 16);
      if (!(this.#leftBytes >= 0)) throw malformedBody();
      hasMore = this.#leftBytes > 0;
      yield* this.#counted();
    }
  }

  /** Skips an unread body, which is not part of the input. */
  async *input(): AsyncGenerator<Buffer> {
    for await (const _skipped of this.#counted());
    for (let piece = await this.#take(Infinity); piece.length > 0; piece = await this.#take(Infinity)) yield piece;
  }

  async *#counted(): AsyncGenerator<Buffer> {
    while (this.#leftBytes > 0) {
      const piece = await this.#take(this.#leftBytes);
      if (piece.length === 0) throw malformedBody();
      this.#leftBytes -= piece.length;
      yield piece;
    }
  }

  async #line(): Promise<string> {
    let line = "";
    for (let count = 0; count < LINE_BYTES_MAX; count++) {
      line += (await this.#take(1)).toString();
      if (line.endsWith("\n")) return line;
    }
    throw malformedBody();
  }

  /** Returns an empty buffer at EOF. */
  async #take(maxBytes: number): Promise<Buffer> {
    if (this.#held.length === 0) {
      const next = await this.#pieces.next();
      if (next.done !== true) this.#held = next.value;
    }
    const piece = this.#held.subarray(0, maxBytes);
    this.#held = this.#held.subarray(piece.length);
    return piece;
  }
}

function malformedBody(): HttpError {
  return new HttpError(400, "request body does not match its declared length");
}
