// Connections that leave HTTP: attach and exec. Docker takes them over whether or not the client asked for an upgrade, and clients count on
// that: they send input after the body, and close their half while they still read.

import { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Clock } from "../../../proto/base/clock.ts";
import { HttpError } from "./errors.ts";

const TAKES_OVER = /^[^?]*\/(containers\/[^?]+\/attach|exec\/[^?]+\/start)(\?|$)/;
/** Those of builds. Some clients offer "h2c" with every request, so the header does not tell. */
const TO_HTTP2 = /^(https?:\/\/[^/]*)?(\/v[\d.]+)?\/(grpc|session)(\?|$)/;
const PROBE_MS = 5_000;
/** For the client to close first: closing over input that was not read can take the end of the answer with it. */
const LINGER_MS = 5_000;
const LINE_BYTES_MAX = 256;

/** Node hands the connection of a request over where its `upgrade` says so. Input in chunks without an upgrade is plain HTTP. */
export class ApiMessage extends IncomingMessage {
  get upgrade(): boolean {
    if (this.method === "POST" && TO_HTTP2.test(this.url ?? "")) return true;
    if (this.method !== "POST" || !TAKES_OVER.test(this.url ?? "")) return false;
    return this.headers.upgrade !== undefined || this.headers["transfer-encoding"] === undefined;
  }

  set upgrade(_asked: boolean) {
    // What the parser found does not decide.
  }
}

/** Closes the socket when its answer is complete or its client has gone. */
export function tend(socket: Socket, clock: Clock): void {
  let cancel = (): void => undefined;
  // A client that has gone looks like one that has no more input, until something is written.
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

/** What follows the header: the body, then the input. */
export class RawInput {
  readonly #message: IncomingMessage;
  readonly #pieces: AsyncIterator<Buffer>;
  #held: Buffer;
  /** Of the body, or of its present chunk. */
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
      if (!(this.#leftBytes >= 0)) throw broken();
      hasMore = this.#leftBytes > 0;
      yield* this.#counted();
    }
  }

  /** A body that nobody has read is no input. */
  async *input(): AsyncGenerator<Buffer> {
    for await (const _skipped of this.#counted());
    for (let piece = await this.#take(Infinity); piece.length > 0; piece = await this.#take(Infinity)) yield piece;
  }

  async *#counted(): AsyncGenerator<Buffer> {
    while (this.#leftBytes > 0) {
      const piece = await this.#take(this.#leftBytes);
      if (piece.length === 0) throw broken();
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
    throw broken();
  }

  /** Empty at the end. */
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

function broken(): HttpError {
  return new HttpError(400, "the request's body is not as long as it says");
}
