// A gRPC call with one small request, made without grpc-js. Its errors, limits and deadlines are those of ../client.ts.

import { systemClock } from "../../base/clock.ts";
import { type SwarmError, errorText, isSwarmError } from "../../base/errors.ts";
import { decodeFrames, framed } from "../../buildkit/messages.ts";
import { LEVEL } from "../../model/levels.ts";
import { USER_HEADER, sanitizeUserName, LEVEL_HEADER } from "../caller.ts";
import { MESSAGE_BYTES_MAX, UNARY_TIMEOUT_MS } from "../limits.ts";
import type { CallOptions, Method } from "../methods.ts";
import { STATUS, cancelled, fromWire, statusFromHeaders } from "../status.ts";
import type { Headers } from "./hpack.ts";
import { FRAME_BYTES_MAX, Http2Request } from "./request.ts";

/** The header has at most eight digits. */
const TIMEOUT_MS_MAX = 99_999_999;

export interface Daemon {
  readonly path: string;
  /** The daemon's name in error messages. */
  readonly peer: string;
}

export interface Call {
  readonly method: Method;
  readonly request: unknown;
  readonly options: CallOptions;
}

/**
 * Returns the responses, or undefined if the call needs grpc-js. The call starts on the first read, and leaving the loop
 * early cancels it.
 */
export function directCall(daemon: Daemon, call: Call): AsyncIterable<unknown> | undefined {
  if (call.method.requestStream || call.options.forwardedFor !== undefined) return undefined;
  const timeoutMs = timeoutOf(call);
  if (timeoutMs !== undefined && !(timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX)) return undefined;
  try {
    const body = framed(call.method.requestSerialize(call.request as never));
    return body.length > FRAME_BYTES_MAX ? undefined : responses(daemon, call, body);
  } catch {
    // grpc-js reports a request that cannot be encoded.
    return undefined;
  }
}

async function* responses(daemon: Daemon, call: Call, body: Buffer): AsyncGenerator {
  const { signal } = call.options;
  if (signal.aborted) throw cancelled(signal);
  const request = new Http2Request(daemon.path, headersOf(call), body);
  const cancel = (): void => request.cancel();
  signal.addEventListener("abort", cancel, { once: true });
  const timeoutMs = timeoutOf(call);
  const expire = (ms: number): void =>
    request.cancel(failure(daemon, STATUS.DEADLINE_EXCEEDED, `waited for ${(ms / 1000).toFixed(3)} s`));
  const stopTimer = timeoutMs === undefined ? undefined : systemClock.after(timeoutMs, () => expire(timeoutMs));
  try {
    const codec = { decode: (bytes: Uint8Array) => decode(daemon, call, bytes as Buffer) };
    for await (const response of decodeFrames(request.body(), codec)) {
      signal.throwIfAborted();
      yield response;
    }
    const error = statusFromHeaders(request.trailers, daemon.peer);
    if (error !== undefined) throw error;
  } catch (error) {
    if (call.options.signal.aborted) throw cancelled(signal);
    throw isSwarmError(error) ? error : failure(daemon, STATUS.UNAVAILABLE, errorText(error));
  } finally {
    stopTimer?.();
    signal.removeEventListener("abort", cancel);
    cancel();
  }
}

function timeoutOf({ method, options }: Call): number | undefined {
  return method.responseStream ? undefined : Math.ceil(options.timeoutMs ?? UNARY_TIMEOUT_MS);
}

function headersOf(call: Call): Headers {
  const timeoutMs = timeoutOf(call);
  const { user } = call.options;
  return {
    ":method": "POST",
    ":scheme": "http",
    ":authority": "localhost",
    ":path": call.method.path,
    "content-type": "application/grpc",
    te: "trailers",
    [LEVEL_HEADER]: String(LEVEL),
    // With this, the daemon also stops if the client is suspended.
    ...(timeoutMs !== undefined && { "grpc-timeout": `${timeoutMs}m` }),
    ...(user !== undefined && { [USER_HEADER]: Buffer.from(sanitizeUserName(user)).toString("base64") }),
  };
}

function decode(daemon: Daemon, { method, options }: Call, bytes: Buffer): unknown {
  if (bytes.length > MESSAGE_BYTES_MAX) {
    const details = `Received message larger than max (${bytes.length} vs ${MESSAGE_BYTES_MAX})`;
    throw failure(daemon, STATUS.RESOURCE_EXHAUSTED, details);
  }
  try {
    return (options.decode ?? method.responseDeserialize)(bytes);
  } catch (error) {
    throw failure(daemon, STATUS.INTERNAL, `Response message parsing error: ${errorText(error)}`);
  }
}

function failure({ peer }: Daemon, code: number, details: string): SwarmError {
  return fromWire({ code, details }, peer);
}
