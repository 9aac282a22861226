// Serves GET /metrics. Clients are unauthenticated, so resources are limited: a connection carries one request and
// lasts at most a minute (proto/rpc/listener.ts), few responses are in flight at once, and concurrent scrapes share one
// collection.

import { type IncomingMessage, type ServerResponse, createServer } from "node:http";
import { pipeline } from "node:stream/promises";
import { constants, createGzip } from "node:zlib";
import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { MetricFamily } from "../../../proto/model/monitoring/metrics.ts";
import { Listener } from "../../../proto/rpc/listener.ts";
import type { ListenAddr } from "../addresses/listen-addr.ts";
import { CONTENT_TYPES, type TextFormat, metricsText } from "./text.ts";

export const CONCURRENT_SCRAPES_MAX = 16;
const GZIP = { level: constants.Z_BEST_SPEED };

export interface MetricsServerOptions {
  readonly collect: () => Promise<readonly MetricFamily[]>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class MetricsServer {
  readonly #options: MetricsServerOptions;
  readonly #listener: Listener;
  #collecting: Promise<readonly MetricFamily[] | undefined> | undefined;
  #inFlight = 0;

  constructor(options: MetricsServerOptions) {
    this.#options = options;
    const http = createServer((request, response) => void this.#route(request, response));
    http.maxRequestsPerSocket = 1;
    this.#listener = new Listener((socket) => http.emit("connection", socket));
  }

  /** Resolves with the port. */
  listen(addr: ListenAddr): Promise<number> {
    return this.#listener.listen(addr).catch((error: unknown) => {
      const message = `failed to listen for metrics: ${errorText(error)}; choose another --metrics-addr`;
      throw new SwarmError("FailedPrecondition", message, { cause: error });
    });
  }

  close(): void {
    this.#listener.stop();
    this.#listener.cut();
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", url = "" } = request;
    response.setHeader("Connection", "close");
    if (url.split("?", 1)[0] !== "/metrics") sendError(response, 404, "metrics are at /metrics");
    else if (!["GET", "HEAD"].includes(method)) sendError(response.setHeader("Allow", "GET, HEAD"), 405, "use GET");
    else if (this.#inFlight >= CONCURRENT_SCRAPES_MAX)
      sendError(response, 503, `${CONCURRENT_SCRAPES_MAX} scrapes are in progress; try again`);
    else {
      this.#inFlight += 1;
      await this.#respond(request, response);
      this.#inFlight -= 1;
    }
  }

  async #respond({ headers }: IncomingMessage, response: ServerResponse): Promise<void> {
    const families = await (this.#collecting ??= this.#collect().finally(() => (this.#collecting = undefined)));
    if (families === undefined) {
      sendError(response, 500, "failed to collect metrics; see the daemon log");
      return;
    }
    const open = weightOf("application/openmetrics-text", headers.accept);
    const format = open > 0 && open >= weightOf("text/plain", headers.accept) ? "openMetrics" : "classic";
    const isGzip = weightOf("gzip", headers["accept-encoding"]) > 0;
    response.setHeader("Content-Type", CONTENT_TYPES[format]).setHeader("Vary", "Accept, Accept-Encoding");
    if (isGzip) response.setHeader("Content-Encoding", "gzip");
    const text = this.#chunks(families, format);
    await (isGzip ? pipeline(text, createGzip(GZIP), response) : pipeline(text, response)).catch((error: unknown) =>
      this.#options.logger.debug("a scrape was not read completely", { error: errorText(error) }),
    );
  }

  async #collect(): Promise<readonly MetricFamily[] | undefined> {
    try {
      return await this.#options.collect();
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      this.#options.logger.warn("failed to collect metrics", { error: errorText(error) });
      return undefined;
    }
  }

  async *#chunks(families: readonly MetricFamily[], format: TextFormat): AsyncGenerator<string> {
    for (const piece of metricsText(families, format)) {
      yield piece;
      await new Promise<void>((resolve) => this.#options.clock.after(0, resolve));
    }
  }
}

function sendError(response: ServerResponse, status: number, message: string): void {
  response.writeHead(status, { "Content-Type": "text/plain; charset=utf-8" }).end(`${message}\n`);
}

/** Returns the "q" value of the name in an Accept header, or 0 if it is not listed. */
function weightOf(name: string, header = ""): number {
  const entries = header.toLowerCase().split(",");
  const named = entries.filter((entry) => entry.split(";", 1)[0]?.trim() === name);
  return Math.max(0, ...named.map((entry) => Number(/;\s*q=([\d.]+)/.exec(entry)?.[1] ?? 1)));
}
