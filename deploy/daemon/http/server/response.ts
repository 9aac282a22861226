// Route responses as values. Streams are iterables that advance as the client reads, so little is buffered for a slow
// reader. They must end soon after the request's signal aborts.

import type { Socket } from "node:net";
import { AssertionError } from "../../../../proto/base/assert.ts";
import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { REASON_HEADER, reasonHeader } from "../../../../proto/rpc/reason-header.ts";
import type { ProgressMessage } from "../../../docker/json/responses.ts";
import { END_FRAME_HEADER, END_STREAM } from "../../../docker/json/end-frame.ts";
import { HttpError, statusOf } from "./errors.ts";
import type { ApiRequest } from "./request.ts";

export type Headers = Readonly<Record<string, string>>;
export type BodyChunks = AsyncIterable<Uint8Array | string>;

export interface BufferedResponse {
  readonly kind: "whole";
  readonly status: number;
  readonly headers: Headers;
  readonly body: string;
}

/** `serve` owns the connection until it settles. */
export interface Http2Response {
  readonly kind: "http2";
  readonly serve: (socket: Socket) => Promise<void>;
  /** The flow control window fits a default send buffer. */
  readonly hasSmallWindow?: boolean;
}

export type ApiResponse = HttpResponse | Http2Response;

export type HttpResponse =
  | BufferedResponse
  /**
   * Headers are sent immediately. A later failure closes the connection, so a truncated body is not mistaken for a
   * complete one.
   */
  | { readonly kind: "stream"; readonly headers: Headers; readonly body: BodyChunks }
  /**
   * A bidirectional byte stream. `input` ends when the client half-closes, which does not mean that it has
   * disconnected.
   */
  | {
      readonly kind: "hijack";
      readonly headers: Headers;
      readonly talk: (input: AsyncIterable<Uint8Array>) => BodyChunks;
    };

/** No charset, because clients compare the exact value. */
export const JSON_TYPE: Headers = { "Content-Type": "application/json" };

declare const BODY: unique symbol;

/** A response whose JSON has the type `T`. The property exists only for the type checker. */
export type JsonResponse<T, Kind extends ApiResponse = ApiResponse> = Kind & { readonly [BODY]: T };

export function json<T>(value: T, status = 200): JsonResponse<T, BufferedResponse> {
  const answer: BufferedResponse = { kind: "whole", status, headers: JSON_TYPE, body: `${JSON.stringify(value)}\n` };
  return answer as JsonResponse<T, BufferedResponse>;
}

/** The status and the body are Docker's, and a header carries the reason. */
export function errorResponse(error: unknown, status: number = statusOf(error)): BufferedResponse {
  const response = json({ message: errorText(error) }, status);
  const reason = isSwarmError(error) || error instanceof HttpError ? error.reason : undefined;
  return { ...response, headers: { ...response.headers, [REASON_HEADER]: reasonHeader(reason) } };
}

export function empty(status = 204, headers: Headers = {}): ApiResponse {
  return { kind: "whole", status, headers, body: "" };
}

export function stream(body: BodyChunks, headers: Headers): ApiResponse {
  return { kind: "stream", headers, body };
}

export function http2(request: ApiRequest, serve: Http2Response["serve"]): Http2Response {
  if (request.header("Upgrade") !== "h2c") throw new HttpError(400, 'this request requires the header "Upgrade: h2c"');
  return { kind: "http2", serve };
}

/** Streams one JSON value per line, for events and stats. */
export function jsonStream<T>(values: AsyncIterable<T>): JsonResponse<T> {
  return stream(lines(values, "\n"), JSON_TYPE) as JsonResponse<T>;
}

/** Streams the progress of a pull, push or load. A failure becomes the last message. */
export function progressStream(messages: AsyncIterable<unknown>): ApiResponse {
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

/** Waits for the first item, so an early failure still gets an HTTP error status: `stream(await begun(tar), ...)`. */
export async function prefetchFirst<T>(items: AsyncIterable<T>): Promise<AsyncIterable<T>> {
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

/** A chunk of a process's output. */
export interface Output {
  /** "failure" is a final message from the daemon, which clients report as an error. */
  readonly stream: "stdout" | "stderr" | "failure";
  readonly data: Uint8Array;
}

/** Streams logs, multiplexed into stdout and stderr frames, or raw for a TTY. */
export function outputStream(request: ApiRequest, output: AsyncIterable<Output>, tty: boolean): ApiResponse {
  return stream(framed(output, tty), outputType(request, tty));
}

/** Takes over the connection for a process's input and output. */
export function hijackedStreams(
  request: ApiRequest,
  output: (input: AsyncIterable<Uint8Array>) => AsyncIterable<Output>,
  tty: boolean,
): ApiResponse {
  const marksEnd = !tty && request.header(END_FRAME_HEADER) === "1";
  async function* talk(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    yield* framed(output(input), tty);
    if (marksEnd) yield Uint8Array.of(END_STREAM, 0, 0, 0, 0, 0, 0, 0);
  }
  return {
    kind: "hijack",
    headers: { ...outputType(request, tty), ...(marksEnd && { [END_FRAME_HEADER]: "1" }) },
    talk,
  };
}

function outputType(request: ApiRequest, tty: boolean): Headers {
  return { "Content-Type": `application/vnd.docker.${tty || request.version < 42 ? "raw" : "multiplexed"}-stream` };
}

async function* framed(output: AsyncIterable<Output>, tty: boolean): AsyncGenerator<Uint8Array> {
  for await (const piece of output) yield tty ? piece.data : frame(piece);
}

function frame(piece: Output): Uint8Array {
  const bytes = Buffer.allocUnsafe(8 + piece.data.length);
  bytes.writeUInt32LE({ stdout: 1, stderr: 2, failure: 3 }[piece.stream], 0);
  bytes.writeUInt32BE(piece.data.length, 4);
  bytes.set(piece.data, 8);
  return bytes;
}

/** Streams a JSON array of any length, holding one page in memory at a time. */
export async function jsonList<Page>(
  pages: AsyncIterable<Page>,
  itemsOf: (page: Page) => readonly unknown[],
): Promise<ApiResponse> {
  async function* text(): AsyncGenerator<string> {
    let isEmpty = true;
    for await (const page of pages) {
      const items = itemsOf(page);
      if (items.length === 0) continue;
      yield (isEmpty ? "[" : ",") + JSON.stringify(items).slice(1, -1);
      isEmpty = false;
    }
    yield isEmpty ? "[]\n" : "]\n";
  }
  return stream(await prefetchFirst(text()), JSON_TYPE);
}
