// An HTTP API on an abstract unix socket, with JSON responses supplied by the test.

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

export interface ApiCall {
  /** "GET /containers/json" */
  readonly route: string;
  readonly query: Readonly<Record<string, string>>;
  readonly body: unknown;
}

/** The response's fields `status` and `headers`, if it has them, are used for HTTP. */
export type ScriptedApi = (call: ApiCall) => object;

export async function serveScript(script: ScriptedApi): Promise<{ readonly path: string; close(): void }> {
  const path = `\0tsswarm-test-${randomUUID()}`;
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://api");
    const route = `${request.method ?? ""} ${pathname.replace(/^\/v[\d.]+/, "")}`;
    void text(request).then((body) => {
      const answer = script({ route, query: Object.fromEntries(searchParams), body: JSON.parse(body || "null") });
      const { headers, status = 200 } = answer as { headers?: Record<string, string>; status?: number };
      return response.writeHead(status, headers).end(JSON.stringify(answer));
    });
  });
  await once(server.listen(path), "listening");
  return { path, close: () => server.close() };
}
