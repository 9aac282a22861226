// Typed gRPC clients that use promises and async iterables instead of callbacks and events.

import type { ClientDuplexStream, ClientReadableStream } from "@grpc/grpc-js";
import { systemClock } from "../base/clock.ts";
import type { RpcChannel } from "./channel.ts";
import { callerHeaders } from "./forwarded.ts";
import { UNARY_TIMEOUT_MS } from "./limits.ts";
import { END_OF_INPUT, requestEncoder } from "./request-stream.ts";
import type { CallOptions, Client, Method, Service } from "./methods.ts";
import { cancelled, fromWire } from "./status.ts";

/** The client has no resources of its own: close the channel instead. */
export function createClient<S extends Service>(service: S, channel: RpcChannel): Client<S> {
  const entries = Object.entries(service).map(([name, method]) => [name, clientMethod(method, channel)]);
  return Object.fromEntries(entries) as Client<S>;
}

function clientMethod(
  method: Method,
  channel: RpcChannel,
): (request: never, options: CallOptions) => Promise<unknown> | AsyncIterable<unknown> {
  const encode = requestEncoder(method);
  const decode = method.responseDeserialize;
  if (method.requestStream) {
    return (requests: AsyncIterable<unknown>, options: CallOptions) => {
      const begin = (): ClientDuplexStream<unknown, unknown> =>
        channel.client.makeBidiStreamRequest(
          method.path,
          encode,
          decode,
          callerHeaders(options.forwardedFor, options.user),
        );
      return exchange(begin, requests, { channel, signal: options.signal });
    };
  }
  if (method.responseStream) {
    return (request: unknown, options: CallOptions) => {
      const headers = callerHeaders(options.forwardedFor, options.user);
      const begin = (): ClientReadableStream<unknown> =>
        channel.client.makeServerStreamRequest(method.path, encode, options.decode ?? decode, request, headers);
      return receive(begin, { channel, signal: options.signal });
    };
  }
  return (request: unknown, options: CallOptions) =>
    new Promise((resolve, reject) => {
      if (options.signal.aborted) {
        reject(cancelled(options.signal));
        return;
      }
      const deadline = systemClock.now() + (options.timeoutMs ?? UNARY_TIMEOUT_MS);
      const call = channel.client.makeUnaryRequest(
        method.path,
        encode,
        decode,
        request,
        callerHeaders(options.forwardedFor, options.user),
        { deadline },
        (error, response) => {
          options.signal.removeEventListener("abort", cancel);
          if (error === null) resolve(response);
          else reject(options.signal.aborted ? cancelled(options.signal) : fromWire(error, channel.peer));
        },
      );
      const cancel = (): void => call.cancel();
      options.signal.addEventListener("abort", cancel, { once: true });
    });
}

interface StreamContext {
  readonly channel: RpcChannel;
  readonly signal: AbortSignal;
}

/** Yields a call's responses. The call starts on the first read, and leaving the loop early cancels it. */
async function* receive(begin: () => ClientReadableStream<unknown>, context: StreamContext): AsyncGenerator {
  const call = begin();
  const cancel = (): void => call.cancel();
  // A cancelled call emits an error, possibly after the reader has left.
  call.on("error", () => undefined);
  if (context.signal.aborted) cancel();
  context.signal.addEventListener("abort", cancel, { once: true });
  let ended = false;
  try {
    yield* call.iterator({ destroyOnReturn: false });
    ended = true;
  } catch (error) {
    ended = true;
    throw context.signal.aborted ? cancelled(context.signal) : fromWire(error, context.channel.peer);
  } finally {
    context.signal.removeEventListener("abort", cancel);
    if (!ended) cancel();
  }
}

/**
 * Sends `requests` with backpressure while yielding responses. If the producer throws, the call is cancelled and fails
 * with that error.
 */
async function* exchange(
  begin: () => ClientDuplexStream<unknown, unknown>,
  requests: AsyncIterable<unknown>,
  context: StreamContext,
): AsyncGenerator {
  const call = begin();
  let failure: unknown;
  const source = requests[Symbol.asyncIterator]();
  const over = new AbortController();
  const sending = (async () => {
    try {
      for (;;) {
        const next = await source.next();
        if (over.signal.aborted) break;
        if (!call.write(next.done === true ? END_OF_INPUT : next.value)) await drained(call);
        if (next.done === true) break;
      }
      call.end();
    } catch (error) {
      failure = error;
      call.cancel();
    }
  })();
  try {
    yield* receive(() => call, context);
  } catch (error) {
    throw failure ?? error;
  } finally {
    over.abort();
    // Releases the producer without waiting for it, because it may be blocked on user input.
    void source.return?.().catch(() => undefined);
    void sending;
  }
}

/** Resolves when the call can accept more or has ended, after which writes are ignored. */
function drained(call: ClientDuplexStream<unknown, unknown>): Promise<void> {
  return new Promise((resolve) => {
    const settle = (): void => {
      for (const event of ["drain", "close", "error", "end"]) call.removeListener(event, settle);
      resolve();
    };
    for (const event of ["drain", "close", "error", "end"]) call.on(event, settle);
  });
}
