// A gRPC client that runs over an already open connection.

import { type ClientHttp2Session, type IncomingHttpHeaders, connect } from "node:http2";
import type { Duplex } from "node:stream";
import type { Clock } from "../base/clock.ts";
import { errorText } from "../base/errors.ts";
import { HTTP2_OPTIONS, type Messages, WINDOW_BYTES, decodeFrames, messageStream, singleMessage } from "./messages.ts";
import { type Metadata, headersOf } from "./metadata.ts";
import type { Method } from "./methods.ts";
import { GrpcError, STATUS } from "./error.ts";
import { failureOf } from "./status.ts";

export interface CallOptions {
  readonly signal: AbortSignal;
  readonly metadata?: Metadata;
}

/** Iterating throws a GrpcError or the signal's reason. Disposing cancels an unfinished call. */
export interface ClientCall<Request, Response> extends Messages<Response, Request>, Disposable {
  /** Closes the request stream. */
  end(): void;
  /** Closes the request stream and waits for the status, discarding responses. */
  finish(): Promise<void>;
}

/** Creates the errors that calls throw. */
export interface Failures {
  readonly broken: (why: string) => Error;
  /** Returns undefined if the call succeeded. */
  readonly failureOf: (trailers: IncomingHttpHeaders) => Error | undefined;
}

const PING_MS = 5_000;
const MISSED_PINGS_MAX = 3;

export class GrpcClient {
  readonly #failures: Failures;
  readonly #session: ClientHttp2Session;
  readonly closed: Promise<void>;

  constructor(socket: Duplex, failures: Failures = { broken, failureOf }) {
    this.#failures = failures;
    const session = connect("http://localhost", { ...HTTP2_OPTIONS, createConnection: () => socket });
    // Each call reports the error itself.
    session.on("error", () => undefined);
    session.once("connect", () => session.destroyed || session.setLocalWindowSize(WINDOW_BYTES));
    this.closed = new Promise((resolve) => session.once("close", resolve));
    this.#session = session;
  }

  /** False once either end has started to close the connection. */
  get isOpen(): boolean {
    return !this.#session.closed && !this.#session.destroyed;
  }

  close(): void {
    this.#session.destroy();
  }

  /** Closes the connection if the peer stops answering. It counts pings, not time, because this process may be suspended. */
  keepAlive(clock: Clock): void {
    const session = this.#session;
    let unanswered = 0;
    const ping = (): void => {
      if (session.destroyed) return;
      cancel = clock.after(PING_MS, ping);
      if (unanswered++ >= MISSED_PINGS_MAX) session.destroy(new Error("it stopped responding"));
      else session.ping((error) => (unanswered = error === null ? 0 : unanswered));
    };
    let cancel = clock.after(PING_MS, ping);
    void this.closed.then(() => cancel());
  }

  unary<A, B>(method: Method<A, B>, request: NoInfer<A>, options: CallOptions): Promise<B> {
    return singleMessage(this.stream(method, request, options));
  }

  /** A server-streaming call. */
  async *stream<A, B>(method: Method<A, B>, request: NoInfer<A>, options: CallOptions): AsyncGenerator<B> {
    using call = this.open(method, options);
    await call.send(request);
    call.end();
    yield* call;
  }

  open<A, B>(method: Method<A, B>, { signal, metadata = {} }: CallOptions): ClientCall<A, B> {
    signal.throwIfAborted();
    const failures = this.#failures;
    if (!this.isOpen) throw failures.broken("it was closed");
    const headers = { ":method": "POST", ":path": method.path, "content-type": "application/grpc", te: "trailers" };
    // Cancel through a signal: closing the stream would first end the requests normally, as if they were complete.
    const cancel = new AbortController();
    const stream = this.#session.request(
      { ...headers, ...headersOf(metadata) },
      { signal: AbortSignal.any([signal, cancel.signal]) },
    );
    let trailers: IncomingHttpHeaders = {};
    // A call that fails immediately has its status in the response headers.
    for (const event of ["response", "trailers"]) stream.once(event, (last: IncomingHttpHeaders) => (trailers = last));
    async function* responses(): AsyncGenerator<B> {
      try {
        yield* decodeFrames(stream, method.response);
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof GrpcError) throw error;
        if ((trailers["grpc-status"] ?? "0") === "0") throw failures.broken(errorText(error));
      }
      const failure = failures.failureOf(trailers);
      if (failure !== undefined) throw failure;
    }
    const messages = messageStream(stream, responses(), method.request);
    return {
      ...messages,
      async finish() {
        stream.end();
        for await (const _passed of messages);
      },
      end: () => stream.end(),
      [Symbol.dispose]: () => cancel.abort(),
    };
  }
}

function broken(why: string): GrpcError {
  return new GrpcError(STATUS.unavailable, `the build's connection failed: ${why}`);
}
