// The command's client of Docker's HTTP API, on the daemon's unix socket. Refusals become errors that are marked as the daemon's.

import { type ClientRequest, type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { aborted } from "../../../proto/base/abort.ts";
import { type ErrorCode, SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { cannotConnect } from "../context.ts";

/** "GET /containers/json" */
export type Route = `${"GET" | "HEAD" | "POST" | "PUT" | "DELETE"} /${string}`;

export interface Call {
  /** What is undefined or false is left out; a list repeats its key. */
  readonly query?: Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;
  /** Sent as JSON. */
  readonly body?: object;
  readonly archive?: AsyncIterable<Uint8Array>;
}

const VERSION = "/v1.51";
const FINISH_MS = 10_000;
const CODES: Readonly<Record<number, ErrorCode>> = { 400: "InvalidArgument", 404: "NotFound" };

export class EngineClient {
  readonly #socketPath: string;
  readonly #signal: AbortSignal;

  /** All calls end when `signal` aborts. */
  constructor(socketPath: string, signal: AbortSignal) {
    this.#socketPath = socketPath;
    this.#signal = signal;
  }

  /** For calls whose outcome must be known: after ctrl-c they have a while to finish. */
  patient(): EngineClient {
    const late = new AbortController();
    void aborted(this.#signal).then(() => setTimeout(() => late.abort(this.#signal.reason), FINISH_MS).unref());
    return new EngineClient(this.#socketPath, late.signal);
  }

  /** The answer's JSON; undefined where it has none. */
  async call<T = undefined>(route: Route, call: Call = {}): Promise<T> {
    const answer = await text(await this.stream(route, call));
    return (answer === "" ? undefined : JSON.parse(answer)) as T;
  }

  /** Settles when the headers are there. */
  async stream(route: Route, call: Call = {}): Promise<AsyncIterable<Buffer>> {
    return this.#piecesOf(await this.#answerTo(this.#send(route, call, {})));
  }

  async header(route: Route, call: Call & { readonly name: string }): Promise<string> {
    const answer = await this.#answerTo(this.#send(route, call, {}));
    return String(answer.resume().headers[call.name] ?? "");
  }

  /** The connection itself, for bytes both ways. */
  async hijack(route: Route, call: Call, headers: Readonly<Record<string, string>> = {}): Promise<Socket> {
    const sent = this.#send(route, call, { Connection: "Upgrade", Upgrade: "tcp", ...headers });
    const { socket } = await this.#answerTo(sent);
    this.#signal.addEventListener("abort", () => socket.destroy(), { once: true });
    return socket;
  }

  #send(route: Route, { query = {}, body, archive }: Call, headers: Readonly<Record<string, string>>): ClientRequest {
    const [method, path = ""] = route.split(" ");
    const search = new URLSearchParams();
    for (const [key, value] of Object.entries(query))
      for (const each of value === undefined || value === false ? [] : [value].flat()) search.append(key, String(each));
    const sent = request({
      socketPath: this.#socketPath,
      method,
      path: `${VERSION}${path}${search.size === 0 ? "" : `?${search.toString()}`}`,
      headers: { "Content-Type": archive === undefined ? "application/json" : "application/x-tar", ...headers },
      signal: this.#signal,
      agent: false,
    });
    if (archive === undefined) sent.end(JSON.stringify(body));
    else
      pipeline(archive, sent, { end: false }).then(
        () => sent.end(),
        (error: unknown) => sent.destroy(error as Error),
      );
    return sent;
  }

  async #answerTo(sent: ClientRequest): Promise<IncomingMessage> {
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      sent.on("response", resolve);
      sent.on("upgrade", (upgraded: IncomingMessage, socket: Socket, head: Buffer) => {
        socket.unshift(head);
        resolve(upgraded);
      });
      sent.on("error", (error) => reject(this.#worded(error)));
    });
    const status = answer.statusCode ?? 0;
    if (status < 400) return answer;
    const said = await text(this.#piecesOf(answer));
    const message = said.startsWith("{") ? (JSON.parse(said) as { message: string }).message : answer.statusMessage;
    throw new SwarmError(CODES[status] ?? "FailedPrecondition", message ?? "", { details: { from: "daemon" } });
  }

  async *#piecesOf(answer: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    try {
      yield* answer;
    } catch (error) {
      throw this.#worded(error);
    }
  }

  #worded(error: unknown): Error {
    if (this.#signal.aborted) return this.#signal.reason as Error;
    if (isSwarmError(error)) return error;
    if ((error as NodeJS.ErrnoException).syscall === "connect") return cannotConnect(this.#socketPath, error);
    return new SwarmError("Unavailable", `the connection to the daemon was lost: ${errorText(error)}`, {
      cause: error,
    });
  }
}
