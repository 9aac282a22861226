// An HTTP response: its status and headers, and a body that can be streamed, buffered up to a limit, or discarded.

import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { readAtMost } from "../../../proto/base/bytes.ts";
import { VALUES_MAX, hasTooManyValues } from "../../../proto/base/value-limit.ts";
import { connectionError } from "./connection-error.ts";
import { RegistryError } from "./registry-error.ts";
import type { IdleTimeout } from "./idle-timeout.ts";

/** Timeout between two chunks of a body. */
const READ_MS = 60_000;
/** Up to this much of an unwanted body is drained, so that the connection can be reused. */
const UNWANTED_BYTES_MAX = 65_536;

export interface HttpResponseOptions {
  readonly request: ClientRequest;
  readonly response: IncomingMessage;
  readonly url: URL;
  readonly idleTimeout: IdleTimeout;
  readonly signal: AbortSignal;
  /** Releases the abort listener and the timer. */
  readonly release: () => void;
}

export class HttpResponse {
  readonly #deps: HttpResponseOptions;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly url: URL;

  constructor(deps: HttpResponseOptions) {
    this.#deps = deps;
    this.status = deps.response.statusCode ?? 0;
    this.headers = deps.response.headers;
    this.url = deps.url;
    deps.idleTimeout.end();
  }

  /**
   * Call only once. Throws a transient RegistryError if the transfer is interrupted. Stopping early closes the
   * connection.
   */
  async *body(): AsyncGenerator<Uint8Array, void, undefined> {
    const { request, response, url, idleTimeout, signal, release } = this.#deps;
    let isComplete = false;
    try {
      const pieces = response[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;
      for (;;) {
        idleTimeout.expect(READ_MS, `the response from ${url.host} stalled: no data received`);
        const next: IteratorResult<Uint8Array, unknown> = await pieces.next();
        // Time spent by the consumer does not count against the registry.
        idleTimeout.end();
        if (next.done === true) break;
        idleTimeout.received(next.value.length);
        yield next.value;
      }
      isComplete = request.writableFinished;
    } catch (error) {
      signal.throwIfAborted();
      throw idleTimeout.fault ?? broken(error, url);
    } finally {
      release();
      if (!isComplete) request.destroy();
    }
  }

  /** Reads an entire JSON body. Throws RegistryError if it is longer than `max` or has too many values. */
  async bytes(max: number): Promise<Buffer> {
    const bytes = await readAtMost(this.body(), max);
    if (bytes === undefined) throw this.#exceeds(`${max} bytes`);
    if (hasTooManyValues(bytes.toString("latin1"))) throw this.#exceeds(`${VALUES_MAX} values`);
    return bytes;
  }

  #exceeds(limit: string): RegistryError {
    const message = `the response from ${this.url.host} exceeds the limit of ${limit}`;
    return new RegistryError(message, { status: this.status, code: "", isTransient: false });
  }

  /** Discards the body. A short one is drained so that the connection can be reused. */
  async drop(): Promise<void> {
    let size = 0;
    try {
      for await (const piece of this.body()) {
        size += piece.length;
        if (size > UNWANTED_BYTES_MAX) return;
      }
    } catch {
      // The body was unwanted. The next request uses another connection, and also notices an abort.
      return;
    }
  }
}

function broken(error: unknown, url: URL): RegistryError {
  const { message, code } = connectionError(error, "GET", url);
  return new RegistryError(message, { status: 0, code, isTransient: true, cause: error });
}
