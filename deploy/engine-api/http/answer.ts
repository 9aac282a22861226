// What a route answers, as a value. Streams are iterables that are resumed when the client has read, so little waits for a
// slow reader. They must end soon after the request's signal aborts.

import type { Socket } from "node:net";
import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { ProgressMessage } from "../../docker/responses.ts";
import { HttpError } from "./errors.ts";
import type { ApiRequest } from "./request.ts";

export type Headers = Readonly<Record<string, string>>;
export type Pieces = AsyncIterable<Uint8Array | string>;

export interface WholeAnswer {
  readonly kind: "whole";
  readonly status: number;
  readonly headers: Headers;
  readonly body: string;
}

/** The connection is `serve`'s from then on, until it settles. */
export interface Http2Answer {
  readonly kind: "http2";
  readonly serve: (socket: Socket) => Promise<void>;
}

export type Answer = HttpAnswer | Http2Answer;

export type HttpAnswer =
  | WholeAnswer
  /** The header goes out at once. A failure after it breaks the connection, so that nobody takes a part for the whole. */
  | { readonly kind: "stream"; readonly headers: Headers; readonly body: Pieces }
  /** The connection carries bytes both ways. `input` ends when the client has no more to say, which does not mean that it has gone. */
  | { readonly kind: "hijack"; readonly headers: Headers; readonly talk: (input: AsyncIterable<Uint8Array>) => Pieces };

/** Clients compare it as it is: no charset. */
export const JSON_TYPE: Headers = { "Content-Type": "application/json" };

declare const BODY: unique symbol;

/** An answer whose JSON has the type `T`. The property exists only for the type checker. */
export type JsonAnswer<T, Kind extends Answer = Answer> = Kind & { readonly [BODY]: T };

export function json<T>(value: T, status = 200): JsonAnswer<T, WholeAnswer> {
  const answer: WholeAnswer = { kind: "whole", status, headers: JSON_TYPE, body: `${JSON.stringify(value)}\n` };
  return answer as JsonAnswer<T, WholeAnswer>;
}

export function empty(status = 204, headers: Headers = {}): Answer {
  return { kind: "whole", status, headers, body: "" };
}

export function stream(body: Pieces, headers: Headers): Answer {
  return { kind: "stream", headers, body };
}

export function http2(request: ApiRequest, serve: Http2Answer["serve"]): Answer {
  if (request.header("Upgrade") !== "h2c") throw new HttpError(400, 'this request needs the header "Upgrade: h2c"');
  return { kind: "http2", serve };
}

/** One value a line: events, stats. */
export function jsonStream<T>(values: AsyncIterable<T>): JsonAnswer<T> {
  return stream(lines(values, "\n"), JSON_TYPE) as JsonAnswer<T>;
}

/** Of pull, push and load: a failure is the last message. */
export function progressStream(messages: AsyncIterable<unknown>): Answer {
  async function* withFailure(): AsyncGenerator {
    try {
      yield* messages;
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      const failure: ProgressMessage = { error: errorText(error) };
      yield { errorDetail: { message: failure.error }, ...failure };
    }
  }
  return stream(lines(withFailure(), "\r\n"), JSON_TYPE);
}

async function* lines(values: AsyncIterable<unknown>, end: string): AsyncGenerator<string> {
  for await (const value of values) yield JSON.stringify(value) + end;
}

/** The same items, once the first is there: what fails before it gets a status of its own. `stream(await begun(tar), ...)`. */
export async function begun<T>(items: AsyncIterable<T>): Promise<AsyncIterable<T>> {
  const iterator = items[Symbol.asyncIterator]();
  const first = await iterator.next();
  return (async function* () {
    try {
      for (let next = first; next.done !== true; next = await iterator.next()) yield next.value;
    } finally {
      await iterator.return?.();
    }
  })();
}

/** A piece of what a program wrote. */
export interface Output {
  /** "failure" is the daemon's own last word: clients end with it as their error. */
  readonly stream: "stdout" | "stderr" | "failure";
  readonly data: Uint8Array;
}

/** Logs: in frames that tell the two streams apart, or as they are from a terminal. */
export function outputStream(request: ApiRequest, output: AsyncIterable<Output>, tty: boolean): Answer {
  return stream(framed(output, tty), outputType(request, tty));
}

export function outputType(request: ApiRequest, tty: boolean): Headers {
  return { "Content-Type": `application/vnd.docker.${tty || request.version < 42 ? "raw" : "multiplexed"}-stream` };
}

export async function* framed(output: AsyncIterable<Output>, tty: boolean): AsyncGenerator<Uint8Array> {
  for await (const piece of output) yield tty ? piece.data : frame(piece);
}

function frame(piece: Output): Uint8Array {
  const bytes = Buffer.allocUnsafe(8 + piece.data.length);
  bytes.writeUInt32LE({ stdout: 1, stderr: 2, failure: 3 }[piece.stream], 0);
  bytes.writeUInt32BE(piece.data.length, 4);
  bytes.set(piece.data, 8);
  return bytes;
}
