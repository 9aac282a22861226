// A client of Docker's Engine API for tests, over a unix socket.

import assert from "node:assert/strict";
import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { apiSocketOf } from "../../proto/base/socket-links.ts";

export interface ApiAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
}

type Headers = Readonly<Record<string, string>>;

/** A target is "POST /containers/create?name=a". A body of bytes goes as it is, any other as JSON. */
export class ApiClient {
  readonly socketPath: string;

  /** Either socket of a daemon that has started. */
  constructor(socket: string) {
    this.socketPath = apiSocketOf(socket) ?? socket;
  }

  /** Settles with the header: for streams. Read it to its end or destroy it. */
  open(target: string, body?: unknown, headers: Headers = {}): Promise<IncomingMessage> {
    const [method, path] = target.split(" ");
    const isJson = body !== undefined && !(body instanceof Uint8Array);
    const all = isJson ? { "Content-Type": "application/json", ...headers } : headers;
    return new Promise((resolve, reject) => {
      request({ socketPath: this.socketPath, method, path, headers: all, agent: false }, resolve)
        .on("error", reject)
        .end(isJson ? JSON.stringify(body) : body);
    });
  }

  async call(target: string, body?: unknown, headers: Headers = {}): Promise<ApiAnswer> {
    const response = await this.open(target, body, headers);
    const bytes = await buffer(response);
    return { status: response.statusCode ?? 0, headers: response.headers, bytes, text: bytes.toString() };
  }

  /** The JSON of a call that must succeed; undefined where it has no body. */
  async ok<T = unknown>(target: string, body?: unknown): Promise<T> {
    const { status, text } = await this.call(target, body);
    assert.ok(status < 300, `${target}: ${status} ${text}`);
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  /** "404 No such container: a", of a call that must fail. */
  async refusal(target: string, body?: unknown): Promise<string> {
    const { status, text } = await this.call(target, body);
    assert.ok(status >= 400, `${target}: ${status} ${text}`);
    return `${status} ${(JSON.parse(text) as { message: string }).message}`;
  }
}

/** For a query: `filters=...`. */
export function filtersQuery(filters: Readonly<Record<string, readonly string[]>>): string {
  return `filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

/** What the frames of a multiplexed stream hold. */
export function demultiplex(bytes: Buffer): { readonly stdout: string; readonly stderr: string } {
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 8 + bytes.readUInt32BE(at + 4);
    (bytes[at] === 1 ? stdout : stderr).push(bytes.subarray(at + 8, end));
    at = end;
  }
  return { stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() };
}
