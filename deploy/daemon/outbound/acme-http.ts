// Sends one request to an ACME CA, using the same proxies and system CAs as for registries.

import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { type Environment, httpAgent, proxyFor, retryAfter, systemAuthorities } from "../../../agent/index.ts";
import type { AcmeHttp } from "../../../manager/index.ts";
import { readAtMost } from "../../../proto/base/bytes.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import { TUNNEL_MS, requestFailure } from "./request-failure.ts";

const BODY_BYTES_MAX = 262_144;

export function acmeRequester(clock: Clock, environment: () => Promise<Environment>): AcmeHttp {
  return async ({ body, caPem, method, url: href }, signal) => {
    const url = new URL(href);
    const proxy = proxyFor(url, await environment());
    const tunnel = proxy === undefined ? {} : { timeout: TUNNEL_MS };
    const agent = httpAgent({ url, proxy, clock }, { ...tunnel, ca: [await systemAuthorities(), caPem] });
    const headers = { "user-agent": "tsswarm", ...(body !== undefined && { "content-type": "application/jose+json" }) };
    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        request(url, { method, agent, headers, signal }).on("response", resolve).on("error", reject).end(body);
      });
      const wait = retryAfter(answer.headers["retry-after"], clock.now());
      return { status: answer.statusCode ?? 0, headers: answer.headers, ...wait, body: await readBody(answer) };
    } catch (error) {
      signal.throwIfAborted();
      if (isSwarmError(error)) throw error;
      throw requestFailure(error, { caFlag: "--acme-ca", hasProxy: proxy !== undefined });
    } finally {
      agent.destroy();
    }
  };
}

async function readBody(answer: AsyncIterable<Buffer>): Promise<string> {
  const bytes = await readAtMost(answer, BODY_BYTES_MAX);
  if (bytes === undefined) throw exhausted(`its response is larger than ${BODY_BYTES_MAX / 1_024} KiB`);
  return bytes.toString();
}
