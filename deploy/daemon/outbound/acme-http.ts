// Sends one request to an ACME CA.

import { type Environment, retryAfter } from "../../../agent/index.ts";
import type { AcmeHttp } from "../../../manager/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { httpsRequester } from "./https-request.ts";

export function acmeRequester(clock: Clock, environment: () => Promise<Environment>): AcmeHttp {
  const send = httpsRequester(clock, environment);
  return async (request, signal) => {
    const headers = request.body === undefined ? {} : { "content-type": "application/jose+json" };
    const answer = await send({ ...request, headers, caFlag: "--acme-ca" }, signal);
    return { ...answer, ...retryAfter(answer.headers["retry-after"], clock.now()) };
  };
}
