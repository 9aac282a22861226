// The HTTP server of Docker's Engine API: from a request to its route and back. It listens nowhere by itself.

import { type IncomingMessage, type Server, type ServerResponse, createServer } from "node:http";
import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Backend, Routes } from "../route.ts";
import { json } from "./answer.ts";
import { readFields } from "./body.ts";
import { statusOf } from "./errors.ts";
import { createRouter } from "./router.ts";
import { send } from "./send.ts";

export function createApiServer(routes: Routes, backend: Backend): Server {
  const router = createRouter(routes);
  async function serve(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const ended = new AbortController();
    const { signal } = ended;
    response.once("close", () => ended.abort());
    try {
      const { route, ...target } = router(message);
      const body = message.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>;
      const header = (name: string): string => String(message.headers[name.toLowerCase()] ?? "");
      const caller = { kind: "local" } as const;
      const request = { ...target, signal, caller, body, header, json: () => readFields(body) };
      await send(await route(request, backend), response, signal);
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      if (response.headersSent) response.destroy();
      else await send(json({ message: errorText(error) }, statusOf(error)), response, signal);
    }
    message.resume();
  }
  return createServer(
    { maxHeaderSize: 1024 * 1024, requestTimeout: 0 },
    (message, response) => void serve(message, response),
  );
}
