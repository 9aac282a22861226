// Sends requests to Docker's HTTP API on the daemon's Unix socket or over a remote link. Error responses are thrown as daemon errors.

import { once } from "node:events";
import { type ClientRequest, type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import type { Duplex } from "node:stream";
import { json, text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { abortable, aborted } from "../../../proto/base/abort.ts";
import { type ErrorCode, causedBy, isSwarmError } from "../../../proto/base/errors.ts";
import { REASON_HEADER, receivedReason } from "../../../proto/rpc/reason-header.ts";
import type { JsonObject } from "../../docker/json/value.ts";
import type { Responses } from "../../docker/json/responses.ts";
import { cannotConnect, daemonError } from "../errors.ts";
import { LineSplitter } from "../../../proto/base/line-splitter.ts";
import type { Link } from "./remote/link.ts";

/** A route as the daemon declares it, such as "GET /containers/{ref}/json". */
export type Route = `${"GET" | "HEAD" | "POST" | "PUT" | "DELETE"} /${string}`;

export interface Call {
  /** Replaces `{ref}` in the route. */
  readonly ref?: string;
  /** Undefined and false values are omitted. A list repeats its key. */
  readonly query?: Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;
  /** Sent as JSON. */
  readonly body?: object;
  readonly archive?: AsyncIterable<Uint8Array>;
}

/** The newest version that every released daemon serves. */
const VERSION = "/v1.51";
const FINISH_MS = 10_000;
/** Without a server name, Node derives one with an IPv6 pattern that takes milliseconds to compile. */
const ON_SOCKET = { agent: false, servername: "" };
const CODES: Readonly<Record<number, ErrorCode>> = {
  400: "InvalidArgument",
  401: "Unauthenticated",
  403: "PermissionDenied",
  404: "NotFound",
};

export class HttpTransport {
  readonly #daemon: string | Link;
  readonly #signal: AbortSignal;
  readonly #version: string;

  /** `daemon` is a socket's path or a link. All calls are canceled when `signal` aborts. */
  constructor(daemon: string | Link, signal: AbortSignal, version: string = VERSION) {
    this.#version = version;
    this.#daemon = daemon;
    this.#signal = signal;
  }

  /** For calls whose outcome must be known: they get a few seconds to finish after Ctrl-C. */
  patient(): HttpTransport {
    const late = new AbortController();
    void aborted(this.#signal).then(() => setTimeout(() => late.abort(this.#signal.reason), FINISH_MS).unref());
    return new HttpTransport(this.#daemon, late.signal, this.#version);
  }

  /** Returns the response's JSON. */
  async call<Key extends keyof Responses>(route: Key, call: Call = {}): Promise<Responses[Key]> {
    return (await json(await this.stream(route, call))) as Responses[Key];
  }

  /** For responses that are only displayed, so that no field is relied on. */
  async object(route: Route, call: Call): Promise<JsonObject> {
    return (await json(await this.stream(route, call))) as JsonObject;
  }

  /** Waits for the response and discards its body. */
  async send(route: Route, call: Call = {}): Promise<void> {
    await text(await this.stream(route, call));
  }

  /** For responses with one JSON value per line. Resolves when the headers have arrived. */
  async lines<Key extends keyof Responses>(route: Key, call: Call): Promise<AsyncIterable<Responses[Key]>> {
    return jsonLines<Responses[Key]>(await this.stream(route, call));
  }

  /** Resolves when the headers have arrived. */
  async stream(route: Route, call: Call = {}): Promise<AsyncIterable<Buffer>> {
    return this.#piecesOf(await this.#responseTo(this.#request(route, call, {})));
  }

  async header(route: Route, call: Call & { readonly name: string }): Promise<string> {
    const response = await this.#responseTo(this.#request(route, call, {}));
    // A link can reuse the connection once the response has ended.
    await text(this.#piecesOf(response));
    return String(response.headers[call.name] ?? "");
  }

  /** Upgrades the connection and returns the raw socket. */
  async hijack(route: Route, call: Call, headers: Readonly<Record<string, string>> = {}): Promise<Duplex> {
    return (await this.upgrade(route, call, headers)).socket;
  }

  /** Like `hijack`, but returns the whole response. */
  async upgrade(route: Route, call: Call, headers: Readonly<Record<string, string>>): Promise<IncomingMessage> {
    const sent = this.#request(route, call, { Connection: "Upgrade", Upgrade: "tcp", ...headers });
    const response = await this.#responseTo(sent);
    const { socket } = response;
    this.#signal.addEventListener("abort", () => socket.destroy(), { once: true });
    return response;
  }

  /** Returns a connection on which nothing has been sent. */
  async dial(): Promise<Duplex> {
    if (typeof this.#daemon !== "string") return abortable(this.#daemon.dial(), this.#signal);
    const socket = connect({ path: this.#daemon, signal: this.#signal });
    await once(socket, "connect").catch((error: unknown) => {
      throw this.#clientError(error);
    });
    return socket;
  }

  #request(
    route: Route,
    { ref = "", query = {}, body, archive }: Call,
    headers: Readonly<Record<string, string>>,
  ): ClientRequest {
    const [method, path = ""] = route.replace("{ref}", encodeURIComponent(ref)).split(" ");
    const search = new URLSearchParams();
    for (const [key, value] of Object.entries(query))
      for (const each of value === undefined || value === false ? [] : [value].flat()) search.append(key, String(each));
    const sent = request({
      ...(typeof this.#daemon === "string" ? { ...ON_SOCKET, socketPath: this.#daemon } : { agent: this.#daemon }),
      method,
      path: `${this.#version}${path}${search.size === 0 ? "" : `?${search.toString()}`}`,
      headers: { "Content-Type": archive === undefined ? "application/json" : "application/x-tar", ...headers },
      signal: this.#signal,
    });
    if (archive === undefined) sent.end(JSON.stringify(body));
    else
      pipeline(archive, sent, { end: false }).then(
        () => sent.end(),
        (error: unknown) => sent.destroy(error as Error),
      );
    return sent;
  }

  async #responseTo(sent: ClientRequest): Promise<IncomingMessage> {
    const responded = new Promise<IncomingMessage>((resolve, reject) => {
      sent.on("response", resolve);
      sent.on("upgrade", (upgraded: IncomingMessage, socket: Duplex, head: Buffer) => {
        socket.unshift(head);
        resolve(upgraded);
      });
      sent.on("error", (error) => reject(this.#clientError(error)));
    });
    // A request that is still waiting for its connection does not report an abort.
    const response = await abortable(responded, this.#signal);
    const status = response.statusCode ?? 0;
    if (status < 400) return response;
    const body = await text(this.#piecesOf(response));
    const { message = "" } = body.startsWith("{")
      ? (JSON.parse(body) as { message?: string })
      : { message: response.statusMessage };
    const code = CODES[status] ?? "FailedPrecondition";
    const reason = receivedReason(response.headers[REASON_HEADER]);
    throw daemonError(code, message, { reason, details: { status: String(status) } });
  }

  async *#piecesOf(response: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    try {
      yield* response;
    } catch (error) {
      throw this.#clientError(error);
    }
  }

  #clientError(error: unknown): Error {
    if (this.#signal.aborted) return this.#signal.reason as Error;
    if (isSwarmError(error)) return error;
    if (typeof this.#daemon === "string" && (error as NodeJS.ErrnoException).syscall === "connect")
      return cannotConnect(this.#daemon, error);
    return causedBy(error, "Unavailable", "the connection to the daemon was lost");
  }
}

/** A longer line is broken, and then fails to parse. */
const JSON_LINE_LENGTH_MAX = 16 * 1_048_576;

async function* jsonLines<T>(pieces: AsyncIterable<Buffer>): AsyncGenerator<T> {
  const splitter = new LineSplitter({ lengthMax: JSON_LINE_LENGTH_MAX, onExcess: "break" });
  for await (const piece of pieces) for (const line of splitter.write(piece)) yield JSON.parse(line) as T;
}
