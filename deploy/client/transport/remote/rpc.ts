// gRPC over a connection that was upgraded from Docker's API. The gRPC library can only open sockets itself, so calls
// use the HTTP/2 client that builds use.

import type { IncomingHttpHeaders } from "node:http2";
import type { Duplex } from "node:stream";
import { abortable, childSignal, withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { type SwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { type ClientCall, GrpcClient } from "../../../../proto/buildkit/client.ts";
import { singleMessage } from "../../../../proto/buildkit/messages.ts";
import { LEVEL } from "../../../../proto/model/levels.ts";
import { LEVEL_HEADER } from "../../../../proto/rpc/caller.ts";
import { UNARY_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import type { CallOptions, Client, Method, Service } from "../../../../proto/rpc/methods.ts";
import { END_OF_INPUT, requestEncoder } from "../../../../proto/rpc/request-stream.ts";
import { cancelled, statusFromHeaders } from "../../../../proto/rpc/status.ts";
import { daemonError } from "../../errors.ts";

/** Returns an open session. Nothing of a call has been sent if it fails. */
export type Connect = () => Promise<GrpcClient>;

/** Keeps one session, and opens another on the first call after it has closed. Calls are never repeated. */
export function reconnecting(peer: string, upgrade: () => Promise<Duplex>): Connect {
  const lost = (why: string): SwarmError => unavailable(`the connection to ${peer} was lost: ${why}`);
  const failureOf = (trailers: IncomingHttpHeaders): SwarmError | undefined => {
    if (trailers["grpc-status"] === undefined) return lost("the call did not finish");
    const error = statusFromHeaders(trailers, peer);
    if (error === undefined || error.code === "Cancelled") return error;
    return daemonError(error.code, error.message, { cause: error, reason: error.reason });
  };
  let session: Promise<GrpcClient> | undefined;
  const open = async (): Promise<GrpcClient> => {
    const client = new GrpcClient(await upgrade(), { broken: lost, failureOf });
    client.keepAlive(systemClock);
    void client.closed.then(() => (session = undefined));
    return client;
  };
  return () =>
    (session ??= open().catch((error: unknown) => {
      session = undefined;
      throw error;
    }));
}

export function createRemoteClient<S extends Service>(service: S, connect: Connect): Client<S> {
  const entries = Object.entries(service).map(([name, method]) => [
    name,
    method.responseStream || method.requestStream
      ? (request: unknown, { decode, signal }: CallOptions) =>
          stream(connect, { ...method, responseDeserialize: decode ?? method.responseDeserialize }, request, signal)
      : (request: unknown, options: CallOptions) => unary(connect, method, request, options),
  ]);
  return Object.fromEntries(entries) as Client<S>;
}

async function unary(connect: Connect, method: Method, request: unknown, options: CallOptions): Promise<unknown> {
  const { signal, timeoutMs = UNARY_TIMEOUT_MS } = options;
  // Connecting has its own limits, and may include a password prompt.
  const client = await abortable(connect(), signal).catch((error: unknown) => {
    throw signal.aborted ? cancelled(signal) : error;
  });
  const deadline = { clock: systemClock, ms: timeoutMs, what: "the daemon's response", parent: signal };
  return withDeadline(deadline, (until) =>
    singleMessage(exchange(client, method, request, until)).catch((error: unknown) => {
      throw signal.aborted ? cancelled(signal) : error;
    }),
  );
}

async function* stream(connect: Connect, method: Method, request: unknown, signal: AbortSignal): AsyncGenerator {
  try {
    yield* exchange(await abortable(connect(), signal), method, request, signal);
  } catch (error) {
    throw signal.aborted ? cancelled(signal) : error;
  }
}

/** If the producer of a request stream throws, the call is cancelled and fails with that error. */
async function* exchange(client: GrpcClient, method: Method, request: unknown, parent: AbortSignal): AsyncGenerator {
  const encode = requestEncoder(method);
  const codec = {
    encode: (message: unknown) => ({ finish: () => encode(message) }),
    decode: (bytes: Uint8Array) =>
      method.responseDeserialize(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)),
  };
  const over = childSignal(parent);
  const source = method.requestStream ? (request as AsyncIterable<unknown>)[Symbol.asyncIterator]() : undefined;
  const send = async (call: ClientCall<unknown, unknown>): Promise<void> => {
    for (let next = await source?.next(); next !== undefined && next.done !== true; next = await source?.next()) {
      await call.send(next.value);
      if (over.signal.aborted) return;
    }
    await call.send(source === undefined ? request : END_OF_INPUT);
    call.end();
  };
  try {
    const metadata = { [LEVEL_HEADER]: [String(LEVEL)] };
    using call = client.open({ path: method.path, request: codec, response: codec }, { signal: over.signal, metadata });
    send(call).catch((error: unknown) => over.abort(error));
    yield* call;
  } finally {
    over.abort();
    over.release();
    // The producer may be blocked on user input, so it is not awaited.
    void source?.return?.().catch(() => undefined);
  }
}
