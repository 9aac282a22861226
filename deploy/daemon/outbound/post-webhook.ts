// Sends one POST to a webhook, using the same proxies and system CAs as for registries. Only the response headers are
// read. Errors are reported by code, because their messages and the response body may contain the URL or a proxy
// password.

import { type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { unescape } from "node:querystring";
import { type Environment, httpAgent, proxyFor, retryAfter, systemAuthorities } from "../../../agent/index.ts";
import type { PostWebhook } from "../../../manager/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { TUNNEL_MS, requestFailure } from "./request-failure.ts";

export function webhookPoster(clock: Clock, environment: () => Promise<Environment>): PostWebhook {
  return async ({ body, caPem, headers, url: href }, signal) => {
    const url = new URL(href);
    const login = Buffer.from(unescape(`${url.username}:${url.password}`));
    const authorization = login.length > 1 && { authorization: `Basic ${login.toString("base64")}` };
    [url.username, url.password] = ["", ""];
    const proxy = proxyFor(url, await environment());
    const tunnel = proxy === undefined ? {} : { timeout: TUNNEL_MS };
    const ca = url.protocol === "https:" ? [await systemAuthorities(), caPem] : undefined;
    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        (ca === undefined ? httpRequest : httpsRequest)(url, {
          method: "POST",
          agent: httpAgent({ url, proxy, clock }, { ...tunnel, ca }),
          headers: { "content-type": "application/json", "user-agent": "tsswarm", ...authorization, ...headers },
          signal,
        })
          .on("response", resolve)
          .on("error", reject)
          .end(body);
      });
      answer.destroy();
      return { status: answer.statusCode ?? 0, ...retryAfter(answer.headers["retry-after"], clock.now()) };
    } catch (error) {
      throw requestFailure(error, { caFlag: "--webhook-ca", hasProxy: proxy !== undefined });
    }
  };
}
