// The CLI's gRPC calls, on node:http2. grpc-js cannot use a connection that SSH or an HTTP upgrade has opened, and
// loading it adds 20 ms to a command. Errors, limits and deadlines are those of ../client.ts.

import { abortable, childSignal } from "../../base/abort.ts";
import { systemClock } from "../../base/clock.ts";
import { type SwarmError, errorText } from "../../base/errors.ts";
import type { ClientCall, GrpcClient } from "../../buildkit/client.ts";
import { GrpcError } from "../../buildkit/error.ts";
import { type Codec, singleMessage } from "../../buildkit/messages.ts";
import type { Metadata } from "../../buildkit/metadata.ts";
import { LEVEL } from "../../model/levels.ts";
import { LEVEL_HEADER, TYPED_NAMES_HEADER, USER_HEADER, sanitizeUserName } from "../caller.ts";
import { MESSAGE_BYTES_MAX, UNARY_TIMEOUT_MS } from "../limits.ts";
import type { CallOptions, Client, Method, Service } from "../methods.ts";
import { END_OF_INPUT, requestEncoder } from "../request-stream.ts";
import { STATUS, cancelled, fromWire } from "../status.ts";

/** The header has at most eight digits. */
const TIMEOUT_MS_MAX = 99_999_999;

export interface Session {
  /** The daemon's name in error messages. */
  readonly peer: string;
  readonly client: GrpcClient;
}

/** Returns an open session. Nothing of a call has been sent if it fails. */
export type Connect = () => Promise<Session>;

export interface Call {
  readonly method: Method;
  /** An async iterable if the method has a request stream. */
  readonly request: unknown;
  readonly options: CallOptions;
}

export function clientOf<S extends Service>(service: S, start: (call: Call) => AsyncIterable<unknown>): Client<S> {
  const entries = Object.entries(service).map(([name, method]) => [
    name,
    (request: unknown, options: CallOptions) => {
      const responses = start({ method, request, options });
      return isUnary(method) ? singleMessage(responses) : responses;
    },
  ]);
  return Object.fromEntries(entries) as Client<S>;
}

/** The call starts on the first read, and leaving the loop early cancels it. It is never repeated. */
export async function* responsesOf(call: Call, connect: Connect): AsyncGenerator {
  const { signal } = call.options;
  try {
    // The deadline starts after connecting, which has its own limits and may include a password prompt.
    yield* exchange(await abortable(connect(), signal), call);
  } catch (error) {
    throw signal.aborted ? cancelled(signal) : error;
  }
}

/** If the producer of a request stream throws, the call is cancelled and fails with that error. */
async function* exchange({ client, peer }: Session, call: Call): AsyncGenerator {
  const { method, options, request } = call;
  const over = childSignal(options.signal);
  const source = method.requestStream ? (request as AsyncIterable<unknown>)[Symbol.asyncIterator]() : undefined;
  const send = async (stream: ClientCall<unknown, unknown>): Promise<void> => {
    for (let next = await source?.next(); next !== undefined && next.done !== true; next = await source?.next()) {
      await stream.send(next.value);
      if (over.signal.aborted) return;
    }
    await stream.send(source === undefined ? request : END_OF_INPUT);
    stream.end();
  };
  const timeoutMs = isUnary(method) ? Math.ceil(options.timeoutMs ?? UNARY_TIMEOUT_MS) : undefined;
  const expire = (ms: number): void =>
    over.abort(failure(peer, STATUS.DEADLINE_EXCEEDED, `waited for ${(ms / 1000).toFixed(3)} s`));
  const stopTimer = timeoutMs === undefined ? undefined : systemClock.after(timeoutMs, () => expire(timeoutMs));
  try {
    const codec = codecOf(call, peer);
    using stream = client.open(
      { path: method.path, request: codec, response: codec },
      { signal: over.signal, metadata: metadataOf(options, timeoutMs) },
    );
    send(stream).catch((error: unknown) => over.abort(error));
    for await (const response of stream) {
      over.signal.throwIfAborted();
      yield response;
    }
  } catch (error) {
    throw error instanceof GrpcError ? failure(peer, error.status, error.message) : error;
  } finally {
    stopTimer?.();
    over.abort();
    over.release();
    // The producer may be blocked on user input, so it is not awaited.
    void source?.return?.().catch(() => undefined);
  }
}

function isUnary(method: Method): boolean {
  return !method.requestStream && !method.responseStream;
}

function metadataOf({ typedNames = [], user }: CallOptions, timeoutMs: number | undefined): Metadata {
  const fitsHeader = timeoutMs !== undefined && timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX;
  return {
    [LEVEL_HEADER]: [String(LEVEL)],
    ...(typedNames.length > 0 && { [TYPED_NAMES_HEADER]: [typedNames.join(" ")] }),
    // A suspended client cannot cancel the call, so the daemon needs the deadline too.
    ...(fitsHeader && { "grpc-timeout": [`${timeoutMs}m`] }),
    ...(user !== undefined && { [USER_HEADER]: [Buffer.from(sanitizeUserName(user)).toString("base64")] }),
  };
}

function codecOf({ method, options }: Call, peer: string): Codec<unknown> {
  const encode = requestEncoder(method);
  const decode = options.decode ?? method.responseDeserialize;
  return {
    encode(message) {
      try {
        const bytes = encode(message);
        return { finish: () => bytes };
      } catch (error) {
        throw failure(peer, STATUS.INTERNAL, `Request message serialization failure: ${errorText(error)}`);
      }
    },
    decode(bytes) {
      if (bytes.length > MESSAGE_BYTES_MAX) {
        const details = `Received message larger than max (${bytes.length} vs ${MESSAGE_BYTES_MAX})`;
        throw new GrpcError(STATUS.RESOURCE_EXHAUSTED, details);
      }
      try {
        return decode(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
      } catch (error) {
        throw new GrpcError(STATUS.INTERNAL, `Response message parsing error: ${errorText(error)}`);
      }
    },
  };
}

function failure(peer: string, code: number, details: string): SwarmError {
  return fromWire({ code, details }, peer);
}
