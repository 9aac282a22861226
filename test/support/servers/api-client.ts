// A client of Docker's Engine API for tests, over a unix socket.

import assert from "node:assert/strict";
import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { apiSocketOf } from "../../../proto/base/socket-links.ts";

export interface ApiAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
}

type Headers = Readonly<Record<string, string>>;

/** A target looks like "POST /containers/create?name=a". Byte bodies are sent unchanged, and others as JSON. */
export class ApiClient {
  readonly socketPath: string;

  /** Accepts either socket of a running daemon. */
  constructor(socket: string) {
    this.socketPath = apiSocketOf(socket) ?? socket;
  }

  /** Resolves once the headers arrive, for streaming responses. The caller must drain or destroy the response. */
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

  /** Asserts success and returns the JSON body, or undefined if there is none. */
  async ok<T = unknown>(target: string, body?: unknown): Promise<T> {
    const { status, text } = await this.call(target, body);
    assert.ok(status < 300, `${target}: ${status} ${text}`);
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  /** Asserts failure and returns the status and message, such as "404 No such container: a". */
  async refusal(target: string, body?: unknown): Promise<string> {
    const { status, text } = await this.call(target, body);
    assert.ok(status >= 400, `${target}: ${status} ${text}`);
    return `${status} ${(JSON.parse(text) as { message: string }).message}`;
  }
}

/** Returns the `filters=...` query parameter. */
export function filtersQuery(filters: Readonly<Record<string, readonly string[]>>): string {
  return `filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

/** Splits a multiplexed stream into stdout and stderr. */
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
