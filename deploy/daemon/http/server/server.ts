// The HTTP server for the Docker Engine API. It serves the connections passed to it and opens no listener itself.

import { type IncomingMessage, type Server, type ServerResponse, createServer } from "node:http";
import { Socket } from "node:net";
import { attributeEventsTo } from "../../../../agent/index.ts";
import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import { AssertionError, defined } from "../../../../proto/base/assert.ts";
import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Backend, Routes } from "../route.ts";
import { type ApiResponse, errorResponse, json } from "./response.ts";
import { readFields, readText } from "./body.ts";
import { Connections } from "./connections.ts";
import { HttpError } from "./errors.ts";
import { type Peer, eventAuthor } from "./peer.ts";
import type { ApiRequest } from "./request.ts";
import { type Router, createRouter } from "./router.ts";
import { send, sendRaw, switchToHttp2, serializeResponse } from "./send.ts";
import { ApiMessage, RawInput, closeWhenDone, stopParsingAtHijack } from "./hijack.ts";
import { Users } from "./users.ts";

/** Some clients repeat the whole body in the query. */
const HEADER_BYTES_MAX = 1024 * 1024;
export const BODY_MS = 60_000;

export interface ApiServerOptions extends Pick<Backend, "clock" | "logger"> {
  readonly routes: Routes;
  /** Requests wait until this resolves. */
  readonly backend: Promise<Backend>;
  readonly onTcpClient?: (caller: Peer["caller"], host: string) => void;
}

interface Exchange {
  readonly message: IncomingMessage;
  readonly body: AsyncIterable<Uint8Array>;
  readonly send: (answer: ApiResponse, signal: AbortSignal) => Promise<void>;
}

export class ApiServer {
  readonly #options: ApiServerOptions;
  readonly #router: Router;
  readonly #connections: Connections;
  readonly #http: Server;
  readonly #hijacked = new WeakSet<Socket>();
  readonly #users = new Users();
  /** Invariant: every accepted connection has an entry. There is no default caller. */
  readonly #peers = new WeakMap<Socket, Promise<Peer>>();

  constructor(options: ApiServerOptions) {
    this.#options = options;
    this.#router = createRouter(options.routes);
    this.#connections = new Connections(options.clock);
    const http = createServer({
      IncomingMessage: ApiMessage,
      maxHeaderSize: HEADER_BYTES_MAX,
      keepAliveTimeout: 0,
      requireHostHeader: false,
    });
    // A client that half-closes after its request, as netcat does, still gets a short response.
    this.#http = Object.assign(http, { httpAllowHalfOpen: true });
    http.on("request", (message, response) => void this.#plain(message, response));
    http.on("upgrade", (message, _socket, head) => void this.#hijack(message, head));
    http.on("clientError", (error, socket) => {
      if (socket instanceof Socket) this.#reject(socket, error);
    });
  }

  /** Serves a client with full access, from one of the Docker API's own listeners. */
  accept(socket: Socket): void {
    const isOnUnixSocket = socket.remoteAddress === undefined;
    const peer = this.#users.at(socket).then((user): Peer => ({ caller: { kind: "local", user }, isOnUnixSocket }));
    const { remoteAddress: host } = socket;
    if (host !== undefined) void peer.then(({ caller }) => this.#options.onTcpClient?.(caller, host));
    this.#connections.add(socket);
    this.#read(socket, peer);
  }

  /** Serves a client that was identified elsewhere. */
  acceptAs(socket: Socket, peer: Peer): void {
    this.#connections.add(socket, { hasOwnLimit: peer.admit !== undefined });
    this.#read(socket, Promise.resolve(peer));
  }

  #read(socket: Socket, peer: Promise<Peer>): void {
    this.#peers.set(socket, peer);
    socket.once("end", () => {
      if (!this.#hijacked.has(socket)) this.#connections.abandon(socket);
    });
    this.#http.emit("connection", socket);
    stopParsingAtHijack(socket);
  }

  async #plain(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const pieces = message[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;
    // Omits `return`, so a reader that stops early does not destroy the connection.
    const body = { [Symbol.asyncIterator]: () => ({ next: () => pieces.next() }) };
    await this.#serve({ message, body, send: (answer, signal) => send(answer, response, signal) });
    // Drain the body: many clients read the response only after they have sent everything.
    message.removeAllListeners("readable").resume();
  }

  #hijack(message: IncomingMessage, head: Buffer): Promise<void> {
    const { socket } = message;
    this.#hijacked.add(socket);
    const raw = new RawInput(message, head);
    const to = { message, input: raw.input() };
    const sendOn: Exchange["send"] = (answer, signal) => {
      if (answer.kind === "http2") return switchToHttp2(answer, socket);
      if (!socket.destroyed) closeWhenDone(socket, this.#options.clock);
      return sendRaw(answer, to, signal);
    };
    return this.#serve({ message, body: raw.body(), send: sendOn });
  }

  /** Rejects only on a failed assertion, which terminates the daemon. */
  #serve(exchange: Exchange): Promise<void> {
    const { message } = exchange;
    const { socket } = message;
    return this.#connections.during(socket, async (signal) => {
      const answer = await this.#dispatch(exchange, signal).catch((error: unknown) => {
        this.#logFailure(error, message, signal.aborted || socket.destroyed);
        return errorResponse(error);
      });
      await exchange.send(answer, signal).catch((error: unknown) => {
        this.#logFailure(error, message, signal.aborted || socket.destroyed);
        socket.destroy();
      });
    });
  }

  async #dispatch({ message, body }: Exchange, signal: AbortSignal): Promise<ApiResponse> {
    if (this.#connections.isOverloaded) throw new HttpError(503, "too many concurrent requests; try again later");
    if (isFromWebPage(message)) throw new HttpError(403, "web pages may not call this API without TLS");
    const peer = await defined(this.#peers.get(message.socket), "the connection's client");
    await peer.admit?.(signal).catch((error: unknown) => {
      throw isSwarmError(error, "ResourceExhausted") ? new HttpError(429, error.message) : error;
    });
    const { route, ...target } = this.#router(message);
    const deadline = { clock: this.#options.clock, ms: BODY_MS, what: "sending the request body" };
    const query = isPruneWithForm(message)
      ? target.query.withForm(await withDeadline(deadline, (until) => abortable(readText(body), until)))
      : target.query;
    const request: ApiRequest = {
      ...target,
      query,
      signal,
      body,
      peer,
      caller: peer.caller,
      header: (name) => String(message.headers[name.toLowerCase()] ?? ""),
      json: () =>
        withDeadline(deadline, (until) => abortable(readFields(body, message.headers["content-type"]), until)),
    };
    const backend = await this.#options.backend;
    return attributeEventsTo(eventAuthor(peer.caller), () => route(request, backend));
  }

  /** The query is not logged: it may hold the body, and with it secrets. */
  #logFailure(error: unknown, { method = "", url = "" }: IncomingMessage, hasDisconnected: boolean): void {
    if (error instanceof AssertionError) throw error;
    const isExpected = hasDisconnected || isSwarmError(error) || error instanceof HttpError;
    this.#options.logger[isExpected ? "debug" : "warn"]("request failed", {
      request: `${method} ${url.slice(0, 200).replace(/\?.*/s, "")}`,
      error: !isExpected && error instanceof Error ? (error.stack ?? "") : errorText(error),
    });
  }

  #reject(socket: Socket, { code }: NodeJS.ErrnoException): void {
    if (socket.writableEnded) return;
    if (!socket.writable || !this.#connections.isIdle(socket)) socket.destroy();
    else if (code === "HPE_HEADER_OVERFLOW")
      socket.end(serializeResponse(json({ message: "request URL and headers are larger than 1 MiB" }, 431)));
    else
      socket.end(serializeResponse(json({ message: "this socket serves the Docker Engine API over HTTP/1.1" }, 400)));
  }
}

/** Docker also takes a prune's filters from a form body, as `curl --data` sends it. Ignoring them would remove everything. */
function isPruneWithForm({ method, url = "", headers }: IncomingMessage): boolean {
  const isForm = /^application\/x-www-form-urlencoded\s*(;|$)/i.test(headers["content-type"] ?? "");
  return isForm && method === "POST" && /^[^?]*\/prune\/?(\?|$)/.test(url);
}

/** Any web page open in a browser on this host can send requests to a non-TLS loopback port. */
function isFromWebPage({ socket, headers }: IncomingMessage): boolean {
  const isBrowser =
    "origin" in headers || "sec-fetch-site" in headers || /^Mozilla\//.test(headers["user-agent"] ?? "");
  return isBrowser && socket.remoteAddress !== undefined && !("encrypted" in socket);
}
