// A gRPC server that runs over an already open connection.

import { type OutgoingHttpHeaders, type ServerHttp2Stream, performServerHandshake } from "node:http2";
import type { Duplex } from "node:stream";
import { AssertionError } from "../base/assert.ts";
import { SwarmError } from "../base/errors.ts";
import { HTTP2_OPTIONS, type Messages, WINDOW_BYTES, decodeFrames, messageStream, singleMessage } from "./messages.ts";
import { metadataValues } from "./metadata.ts";
import type { Method } from "./methods.ts";
import { GrpcError, STATUS } from "./error.ts";
import { trailersOf } from "./status.ts";

export interface GrpcCallContext {
  /** Aborts when the client cancels or disconnects, and when the call ends. */
  readonly signal: AbortSignal;
  metadata(key: string): string[];
}

export interface ServerCall<Request, Response> extends Messages<Request, Response>, GrpcCallContext {}

export interface Handler {
  readonly path: string;
  run(stream: ServerHttp2Stream, context: GrpcCallContext): Promise<void>;
}

/** The call ends when `run` settles. An error that it throws becomes the status. */
export function streaming<A, B>(method: Method<A, B>, run: (call: ServerCall<A, B>) => Promise<void>): Handler {
  return {
    path: method.path,
    run(stream, context) {
      const requests = decodeFrames(stream.iterator({ destroyOnReturn: false }), method.request);
      return run({ ...context, ...messageStream(stream, requests, method.response) });
    },
  };
}

export function unary<A, B>(
  method: Method<A, B>,
  handle: (request: A, context: GrpcCallContext) => NoInfer<B> | Promise<NoInfer<B>>,
): Handler {
  return streaming(method, async (call) => call.send(await handle(await singleMessage(call), call)));
}

/** Resolves when the connection closes. */
export function serveGrpc(socket: Duplex, handlers: readonly Handler[]): Promise<void> {
  const session = performServerHandshake(socket, HTTP2_OPTIONS);
  // The session then closes, which ends its calls.
  session.on("error", () => undefined);
  session.once("connect", () => session.destroyed || session.setLocalWindowSize(WINDOW_BYTES));
  session.on("stream", (stream: ServerHttp2Stream, _headers: unknown, _flags: number, raw: string[]) => {
    stream.on("error", () => undefined);
    void serveCall(stream, raw, handlers);
  });
  return new Promise((resolve) => session.once("close", resolve));
}

/** Rejects only for a failed assertion. */
async function serveCall(stream: ServerHttp2Stream, raw: string[], handlers: readonly Handler[]): Promise<void> {
  const over = new AbortController();
  for (const event of ["aborted", "close"])
    stream.once(event, () => over.abort(new SwarmError("Cancelled", "context canceled")));
  let trailers: OutgoingHttpHeaders = { "grpc-status": 0 };
  stream.once("wantTrailers", () => stream.sendTrailers(trailers));
  try {
    stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    const [path = ""] = metadataValues(raw, ":path");
    const handler = handlers.find((one) => one.path === path);
    if (handler === undefined) throw new GrpcError(STATUS.unimplemented, `tsswarm does not serve the call ${path}`);
    await handler.run(stream, { signal: over.signal, metadata: (key) => metadataValues(raw, key) });
  } catch (error) {
    if (error instanceof AssertionError) throw error;
    trailers = trailersOf(error);
  }
  // A stream stays open until all of its input has been read.
  stream.end().removeAllListeners("readable").resume();
}
