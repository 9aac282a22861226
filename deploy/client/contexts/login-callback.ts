// The loopback server to which the browser brings the result of `context login`. See proto/model/users/cli-login.ts.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type ServerResponse, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { finished } from "node:stream/promises";
import { abortable } from "../../../proto/base/abort.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { CliLogin } from "../../../proto/model/users/cli-login.ts";

const CONNECTIONS_MAX = 32;

interface Callback<T> {
  /** 0 means any free port. */
  readonly port: number;
  readonly onListening: (address: Pick<CliLogin, "port" | "state">) => void;
  /** Runs at most once. The browser is told whether it succeeded. */
  readonly handle: (query: URLSearchParams) => Promise<T>;
}

/** Ignores requests without the state, because any website can make the browser send one. */
export async function receiveCallback<T>({ handle, onListening, port }: Callback<T>, signal: AbortSignal): Promise<T> {
  const state = randomBytes(32).toString("base64url");
  const received = Promise.withResolvers<readonly [URLSearchParams, ServerResponse]>();
  const server = createServer((request, response) => {
    const url = URL.parse(request.url ?? "", "http://127.0.0.1");
    if (url?.pathname === "/callback" && sha256Hex(url.searchParams.get("state") ?? "") === sha256Hex(state))
      received.resolve([url.searchParams, response]);
    else void reply(response, 404, "This is not the login that tsswarm is waiting for.");
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(port, "127.0.0.1"), "listening").catch((error: unknown) => {
    throw preconditionError(`cannot listen on port ${port}: ${errorText(error)}; choose another --port`);
  });
  try {
    onListening({ port: (server.address() as AddressInfo).port, state });
    const [query, response] = await abortable(received.promise, signal);
    const result = await handle(query).catch(async (error: unknown) => {
      await reply(response, 400, "The tsswarm CLI was not logged in. See your terminal for the reason.");
      throw error;
    });
    await reply(response, 200, "The tsswarm CLI is logged in. You can close this tab.");
    return result;
  } finally {
    server.close().closeAllConnections();
  }
}

function reply(response: ServerResponse, status: number, text: string): Promise<void> {
  const headers = { "content-type": "text/plain; charset=utf-8", "cache-control": "no-store", connection: "close" };
  // The outcome stands if the tab was closed meanwhile.
  return finished(response.writeHead(status, headers).end(`${text}\n`)).catch(() => undefined);
}
