// An in-process registry on 127.0.0.1. It records requests, and a test can override individual responses with different
// headers or bytes, a hang, or a broken connection.

import { type IncomingMessage, type RequestListener, type ServerResponse, createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import type { Pair } from "./certificates.ts";
import { type MockAccess, MockAuth } from "./mock-auth.ts";
import { MockContent, type Reply, type SeenRequest } from "./mock-content.ts";

export interface MockOptions {
  readonly tls?: Pair;
  /** If unset, no authentication is required. */
  readonly access?: MockAccess;
}

interface Change {
  /** Matched against text like "GET /v2/library/web/manifests/1". */
  readonly pattern: RegExp;
  readonly change: (reply: Reply, request: SeenRequest) => Reply;
  left: number;
}

export interface MockRegistry {
  /** "127.0.0.1:PORT", as used in image names. */
  readonly host: string;
  /** "http://127.0.0.1:PORT" or https. */
  readonly url: string;
  readonly content: MockContent;
  /** Passwords and tokens; a test may change the password. */
  readonly auth: MockAuth;
  /** All requests in order, including rejected ones. */
  readonly requests: SeenRequest[];
  /** The methods and paths of `requests`, for comparisons. */
  calls(pattern?: RegExp): readonly string[];
  /**
   * Overrides the next `times` responses (default 1) to requests like "GET /v2/library/web/manifests/1". Several
   * overrides for the same request apply in sequence.
   */
  change(pattern: RegExp, change: (reply: Reply, request: SeenRequest) => Reply, times?: number): void;
  /** Breaks the next `times` matching uploads after about `bytes` of the body. */
  cutBody(pattern: RegExp, bytes: number, times?: number): void;
  close(): Promise<void>;
}

export async function startMockRegistry(options: MockOptions = {}): Promise<MockRegistry> {
  const content = new MockContent();
  const requests: SeenRequest[] = [];
  const changes: Change[] = [];
  const cuts: { readonly pattern: RegExp; readonly bytes: number; left: number }[] = [];
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const call = `${request.method ?? ""} ${request.url ?? ""}`;
    const cut = cuts.find(({ pattern, left }) => left > 0 && pattern.test(call));
    const body = await bodyOf(request, cut?.bytes);
    if (cut !== undefined && body === undefined) cut.left -= 1;
    const seen = {
      method: request.method ?? "",
      path: request.url ?? "",
      headers: request.headers,
      body: body ?? Buffer.alloc(0),
    };
    requests.push(seen);
    if (body === undefined) return;
    let answer = auth.answer(seen) ?? content.answer(seen);
    for (const change of changes) {
      if (change.left === 0 || !change.pattern.test(call)) continue;
      change.left -= 1;
      answer = change.change(answer, seen);
    }
    send(answer, { response, isHead: seen.method === "HEAD" });
  };
  const listener: RequestListener = (request, response) => {
    // Some tests break the connection on purpose.
    handle(request, response).catch(() => response.destroy());
  };
  const server =
    options.tls === undefined
      ? createServer(listener)
      : createTlsServer({ cert: options.tls.certPem, key: options.tls.keyPem }, listener);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const url = `${options.tls === undefined ? "http" : "https"}://${host}`;
  const auth = new MockAuth(url, options.access);
  return {
    host,
    url,
    content,
    auth,
    requests,
    calls: (pattern = /^/) =>
      requests.map(({ method, path }) => `${method} ${path}`).filter((call) => pattern.test(call)),
    change: (pattern, change, times = 1) => {
      changes.push({ pattern, change, left: times });
    },
    cutBody: (pattern, bytes, times = 1) => {
      cuts.push({ pattern, bytes, left: times });
    },
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
}

/** Returns the body, or undefined if the connection was cut after `cutAfter` bytes. */
async function bodyOf(request: IncomingMessage, cutAfter = Infinity): Promise<Buffer | undefined> {
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of request as AsyncIterable<Buffer>) {
    pieces.push(piece);
    size += piece.length;
    if (size < cutAfter) continue;
    request.socket.destroy();
    return undefined;
  }
  return Buffer.concat(pieces);
}

function send(
  answer: Reply,
  { response, isHead }: { readonly response: ServerResponse; readonly isHead: boolean },
): void {
  if (answer.then === "silence") return;
  if (answer.then === "reset") {
    response.destroy();
    return;
  }
  const length = { "content-length": String(answer.body.length) };
  response.writeHead(answer.status, { ...length, ...answer.headers } as Record<string, string | string[]>);
  response.flushHeaders();
  if (isHead) response.end();
  else if (answer.then === undefined) response.end(answer.body);
  else if (answer.then === "hang") {
    response.write(answer.body);
    answer.onHang?.((bytes) => response.write(bytes));
  } else response.write(answer.body, () => response.destroy());
}

export { type Reply, type SeenRequest, errorReply, reply } from "./mock-content.ts";
