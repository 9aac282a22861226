// Sends one HTTPS request without following redirects, using the same proxies and system CAs as for registries.

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { request } from "node:https";
import { type Environment, httpAgent, proxyFor, systemAuthorities } from "../../../agent/index.ts";
import { readAtMost } from "../../../proto/base/bytes.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import { TUNNEL_MS, requestFailure } from "./request-failure.ts";

const BODY_BYTES_MAX = 262_144;

/** Throws a SwarmError if there is no complete response. `caFlag` is the flag that sets `caPem`. */
export type HttpsRequester = (
  request: Readonly<Record<"url" | "method" | "caPem" | "caFlag", string>> & {
    readonly headers: Readonly<Record<string, string>>;
    readonly body?: string | undefined;
  },
  signal: AbortSignal,
) => Promise<{ readonly status: number; readonly headers: IncomingHttpHeaders; readonly body: string }>;

export function httpsRequester(clock: Clock, environment: () => Promise<Environment>): HttpsRequester {
  return async ({ body, caFlag, caPem, headers, method, url: href }, signal) => {
    const url = new URL(href);
    const proxy = proxyFor(url, await environment());
    const tunnel = proxy === undefined ? {} : { timeout: TUNNEL_MS };
    const agent = httpAgent({ url, proxy, clock }, { ...tunnel, ca: [await systemAuthorities(), caPem] });
    const options = { method, agent, headers: { ...headers, "user-agent": "tsswarm" }, signal };
    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        request(url, options).on("response", resolve).on("error", reject).end(body);
      });
      const bytes = await readAtMost(answer, BODY_BYTES_MAX);
      if (bytes === undefined) throw exhausted(`its response is larger than ${BODY_BYTES_MAX / 1_024} KiB`);
      return { status: answer.statusCode ?? 0, headers: answer.headers, body: bytes.toString() };
    } catch (error) {
      signal.throwIfAborted();
      if (isSwarmError(error)) throw error;
      throw requestFailure(error, { caFlag, hasProxy: proxy !== undefined });
    } finally {
      agent.destroy();
    }
  };
}
