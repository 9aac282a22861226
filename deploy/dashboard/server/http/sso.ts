// Passes a page's single sign-on requests on. Anyone can send them, so each address has its own rate limit.

import type { IncomingMessage } from "node:http";
import { BoundedMap } from "../../../../proto/base/bounded-map.ts";
import { readAtMost } from "../../../../proto/base/bytes.ts";
import { cached } from "../../../../proto/base/cached.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { exhausted, invalid } from "../../../../proto/base/errors.ts";
import { TokenBucket } from "./token-bucket.ts";

export const SSO_LIMITS = { bodyBytes: 16_384, addresses: 4_096, rate: { burst: 60, perSecond: 1 } } as const;

/** Takes an SsoRequest and resolves with its answer, both as JSON. */
export type AnswerSso = (request: Readonly<Record<"origin" | "body", string>>) => Promise<string>;

export type SsoEndpoint = (request: IncomingMessage, origin: string) => Promise<string>;

/** With `isRouted`, all requests come from routers, which name the client in a header. */
export function ssoEndpoint(answer: AnswerSso, clock: Clock, isRouted: boolean): SsoEndpoint {
  const rates = new BoundedMap<string, TokenBucket>(SSO_LIMITS.addresses);
  return async (request, origin) => {
    if (request.headers.origin !== origin) throw invalid("only the dashboard's own page may sign in");
    const address = String(isRouted ? request.headers["x-real-ip"] : request.socket.remoteAddress);
    if (!cached(rates, networkOf(address), () => new TokenBucket(clock, SSO_LIMITS.rate)).take())
      throw exhausted("too many sign-in attempts from your address: try again in a minute");
    const body = await readAtMost(request, SSO_LIMITS.bodyBytes);
    if (body === undefined) throw invalid(`the sign-in request is larger than ${SSO_LIMITS.bodyBytes} bytes`);
    return answer({ origin, body: body.toString() });
  };
}

/** An IPv6 client can use any address of its /64. */
export function networkOf(address: string): string {
  if (address.includes(".")) return address;
  const zeros = ":0".repeat(Math.max(0, 9 - address.split(":").length));
  return address.replace("::", `${zeros}:`).split(":", 4).join(":");
}
