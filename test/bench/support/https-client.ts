// A load client that runs in a node's network. It sends requests over kept-alive HTTPS connections, never retries, and
// prints the results. It ends after `requests`, but not before its standard input is closed.

import { Agent, request } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { TLSSocket } from "node:tls";
import type { LoadResult } from "./load-client.ts";

export interface HttpsLoad {
  readonly host: string;
  readonly path: string;
  /** Used in turn. */
  readonly routers: readonly { readonly address: string; readonly port: number }[];
  readonly caPem: string;
  readonly requests: number;
  /** Default: as fast as responses arrive. */
  readonly perSecond?: number;
}

export interface HttpsResult extends LoadResult {
  /** Distinct certificates that routers presented. */
  readonly certificates: number;
}

const CONNECTIONS = 16;
const REQUEST_MS_MAX = 10_000;
const ERRORS_MAX = 20;

const load = JSON.parse(process.argv[2] ?? "") as HttpsLoad;
const serials = new Set<string>();
const result = { requests: 0, failed: 0, errors: [] as string[] };
const startedMs = performance.now();
let isHeld = true;

function ask(agent: Agent, { address, port }: HttpsLoad["routers"][number]): Promise<void> {
  const options = { agent, host: address, port, path: load.path, headers: { host: load.host } };
  return new Promise((resolve, reject) => {
    const asked = request({ ...options, timeout: REQUEST_MS_MAX }, (response) => {
      const done = (): void => (response.statusCode === 200 ? resolve() : reject(new Error(`${response.statusCode}`)));
      response.on("error", reject).on("end", done).resume();
    });
    asked.on("timeout", () => asked.destroy(new Error("no answer in time")));
    asked.on("socket", (socket) => {
      if (asked.reusedSocket || !(socket instanceof TLSSocket)) return;
      socket.once("secureConnect", () => serials.add(socket.getPeerCertificate().serialNumber));
    });
    asked.on("error", reject).end();
  });
}

/** Reconnects every 1,000 requests, as clients come and go. */
async function work(router: HttpsLoad["routers"][number]): Promise<void> {
  const agent = new Agent({ keepAlive: true, servername: load.host, ca: load.caPem, maxCachedSessions: 0 });
  for (let own = 1; isHeld || result.requests < load.requests; own++) {
    const earlyMs = startedMs + (1_000 * result.requests++) / (load.perSecond ?? Infinity) - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
    await ask(agent, router).catch((error: unknown) => {
      result.failed += 1;
      if (result.errors.length < ERRORS_MAX) result.errors.push(`${router.address}: ${String(error)}`);
    });
    if (own % 1_000 === 0) agent.destroy();
    if (own % 1_000 === 0) await sleep(0);
  }
  agent.destroy();
}

process.stdin.resume().on("end", () => (isHeld = false));
await Promise.all(
  load.routers.flatMap((router) => Array.from({ length: CONNECTIONS / load.routers.length }, () => work(router))),
);
console.log(JSON.stringify({ ...result, certificates: serials.size } satisfies HttpsResult));
