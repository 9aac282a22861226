// The state, nonce and PKCE verifier of a sign-in in progress. They are derived from a secret that the browser keeps, so
// only that browser can finish the sign-in, and a visitor who starts one costs no memory.

import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { Clock } from "../../../../proto/base/clock.ts";
import { unauthenticated } from "../../../../proto/base/errors.ts";
import { SSO_CALLBACK_PATH } from "../../../dashboard/api/sso.ts";

export const FLOW_LIFETIME_MS: number = 10 * 60_000;

export type Flow = Readonly<Record<"redirectUri" | "state" | "nonce" | "verifier", string>>;

/** What a sign-in is for. None of it can change before the sign-in finishes. */
type Purpose = Readonly<Record<"providerId" | "origin" | "cliLogin", string>>;

export class Flows {
  readonly #clock: Clock;
  readonly #key = randomBytes(32);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start(purpose: Purpose): { readonly secret: string; readonly flow: Flow } {
    const secret = `${this.#clock.now() + FLOW_LIFETIME_MS}:${randomBytes(32).toString("base64url")}`;
    return { secret, flow: this.#derive(purpose, secret) };
  }

  /** Throws Unauthenticated unless the provider's response belongs to the secret. */
  resume(purpose: Purpose, secret: string, response: URLSearchParams): Flow {
    const flow = this.#derive(purpose, secret);
    const [expected, given] = [Buffer.from(flow.state), Buffer.from(response.get("state") ?? "")];
    const isOwn = expected.length === given.length && timingSafeEqual(expected, given);
    if (isOwn && Number.parseInt(secret, 10) > this.#clock.now()) return flow;
    throw unauthenticated("this sign-in has expired, or was started in another browser: try again");
  }

  #derive({ cliLogin, origin, providerId }: Purpose, secret: string): Flow {
    const derive = (name: keyof Flow): string =>
      createHmac("sha256", this.#key)
        .update(JSON.stringify([name, secret, providerId, origin, cliLogin]))
        .digest("base64url");
    const redirectUri = origin + SSO_CALLBACK_PATH;
    return { redirectUri, state: derive("state"), nonce: derive("nonce"), verifier: derive("verifier") };
  }
}
