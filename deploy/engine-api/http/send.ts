// Writes an answer, no faster than the client reads.

import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { Writable } from "node:stream";
import { VERSION } from "../../version.ts";
import type { Answer, Headers, Pieces } from "./answer.ts";
import { API_VERSIONS } from "./router.ts";

const COMMON: Headers = {
  "Api-Version": API_VERSIONS.newest,
  "Docker-Experimental": "false",
  Ostype: "linux",
  Server: `tsswarm/${VERSION} (linux)`,
};

export async function send(answer: Answer, response: ServerResponse, signal: AbortSignal): Promise<void> {
  const headers = { ...COMMON, ...answer.headers };
  if (answer.kind === "whole") {
    response.statusCode = answer.status;
    response.setHeaders(new Map(Object.entries(headers))).end(answer.body);
    return;
  }
  response.writeHead(200, headers).flushHeaders();
  await pour(answer.kind === "stream" ? answer.body : answer.talk(response.req), response, signal);
}

async function pour(pieces: Pieces, to: Writable, signal: AbortSignal): Promise<void> {
  for await (const piece of pieces) {
    signal.throwIfAborted();
    if (!to.write(piece)) await once(to, "drain", { signal });
  }
  to.end();
}
