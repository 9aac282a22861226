// Marks the end of a client stream explicitly. HTTP/2 ends a cancelled stream like a complete one, just before it
// reports the cancellation. Clients therefore finish with an empty message, and any other end means that input was
// lost.

import { SwarmError } from "../base/errors.ts";
import type { Method, Service } from "./methods.ts";

/** Written after the producer's last request. Real requests are never empty. */
export const END_OF_INPUT: unknown = Object.freeze({ end: true });

const NO_BYTES = Buffer.alloc(0);

/** The client's encoder for requests and the end marker. */
export function requestEncoder(method: Method): (value: unknown) => Buffer {
  const encode = method.requestSerialize as (value: unknown) => Buffer;
  return (value) => (value === END_OF_INPUT ? NO_BYTES : encode(value));
}

/** Wraps a service so that the server decodes end markers. */
export function withEndMarkers<S extends Service>(service: S): S {
  const entries = Object.entries(service).map(([name, method]) => [
    name,
    method.requestStream ? reader(method) : method,
  ]);
  return Object.fromEntries(entries) as S;
}

function reader(method: Method): Method {
  const { requestDeserialize } = method;
  return {
    ...method,
    requestDeserialize: (bytes) => (bytes.length === 0 ? END_OF_INPUT : requestDeserialize(bytes)),
  };
}

/** Yields requests up to the end marker. If the stream ends without one, aborts the call and throws. */
export async function* untilEndMarker(received: AsyncIterable<unknown>, call: AbortController): AsyncGenerator {
  let cause: unknown;
  try {
    for await (const message of received) {
      if (message === END_OF_INPUT) return;
      yield message;
    }
  } catch (error) {
    cause = error;
  }
  if (!call.signal.aborted) call.abort(clientDisconnected(cause));
  throw call.signal.reason;
}

export function clientDisconnected(cause?: unknown): SwarmError {
  return new SwarmError("Cancelled", "the client disconnected", cause === undefined ? undefined : { cause });
}
