// Speaks OpenID Connect with the identity provider. It is loaded at the first sign-in. ID tokens come straight from the
// token endpoint, so TLS authenticates them in place of their signatures (OpenID Connect Core, section 3.1.3.7).

import * as oidc from "openid-client";
import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { type SwarmError, errorText, invalid, unauthenticated, unavailable } from "../../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import type { NormalizedSsoProvider } from "../../../../proto/model/users/sso.ts";
import type { HttpsRequester } from "../../outbound/https-request.ts";
import { type Person, authorizationParams, hasUserInfo, personOf, refreshParams } from "./dialects.ts";
import type { Flow } from "./flows.ts";

const REQUEST_MS = 10_000;
const TEXT_LENGTH_MAX = 400;
const REJECTIONS = new Set(["invalid_grant", "access_denied", "interaction_required", "consent_required"]);

export interface ProviderOptions {
  readonly stored: Pick<NormalizedSsoProvider, "spec" | "clientSecret">;
  readonly https: HttpsRequester;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers;

export interface Login {
  readonly person: Person;
  /** Reads the account again. Calls must not overlap, because a refresh token may work only once. */
  readonly recheck: () => Promise<Person>;
}

/** Its calls throw Unauthenticated if the provider rejects the account, and otherwise Unavailable. */
export class Provider {
  readonly #options: ProviderOptions;
  #config: oidc.Configuration | undefined;
  #discovering: Promise<oidc.Configuration> | undefined;

  constructor(options: ProviderOptions) {
    this.#options = options;
  }

  /** Always contacts the provider, so that the page can explain an outage before the browser leaves it. */
  authorizationUrl({ nonce, redirectUri, state, verifier }: Flow): Promise<string> {
    return explained(async () => {
      const config = await (this.#discovering ??= this.#discover().finally(() => (this.#discovering = undefined)));
      return oidc.buildAuthorizationUrl(config, {
        ...authorizationParams(config.serverMetadata(), this.#options.stored.spec.scopes),
        redirect_uri: redirectUri,
        code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
        code_challenge_method: "S256",
        state,
        nonce,
      }).href;
    });
  }

  /** `query` is what the provider added to the redirect URI. */
  redeem(flow: Flow, query: URLSearchParams): Promise<Login> {
    return explained(async () => {
      const config = this.#config ?? (await this.#discover());
      const server = config.serverMetadata();
      const { spec } = this.#options.stored;
      let tokens: Tokens = await oidc.authorizationCodeGrant(
        config,
        new URL(`?${query.toString()}`, flow.redirectUri),
        {
          expectedState: flow.state,
          expectedNonce: flow.nonce,
          pkceCodeVerifier: flow.verifier,
        },
      );
      let refreshToken = tokens.refresh_token;
      const subject = tokens.claims()?.sub ?? "";
      const read = async (idToken: oidc.IDToken | undefined): Promise<Person> => {
        if (idToken !== undefined && idToken.sub !== subject) throw invalid("it returned another account");
        const info = hasUserInfo(server) ? await oidc.fetchUserInfo(config, tokens.access_token, subject) : undefined;
        const sources = [info, idToken].filter((each) => each !== undefined);
        if (sources.length === 0) throw invalid("it offers no means to check the account again");
        return personOf({ ...spec, issuer: server.issuer }, subject, sources);
      };
      const recheck = async (): Promise<Person> => {
        if (refreshToken === undefined) return read(undefined);
        tokens = await oidc.refreshTokenGrant(config, refreshToken, refreshParams(server, spec.scopes));
        refreshToken = tokens.refresh_token ?? refreshToken;
        return read(tokens.claims());
      };
      return { person: await read(tokens.claims()), recheck: () => explained(recheck) };
    });
  }

  async #discover(): Promise<oidc.Configuration> {
    const { clientSecret, spec } = this.#options.stored;
    const { clientId, issuer } = spec;
    const authenticate: oidc.ClientAuth = (server, ...rest) => {
      // Providers disagree on how to escape the secret in a header, so the form is preferred.
      const takesForm = server.token_endpoint_auth_methods_supported?.includes("client_secret_post") === true;
      const withSecret = takesForm ? oidc.ClientSecretPost : oidc.ClientSecretBasic;
      const method = clientSecret === "" ? oidc.None() : withSecret(clientSecret);
      method(server, ...rest);
    };
    const base = issuer.replace(/\/$/, "");
    const url = new URL(`${base}/.well-known/openid-configuration`);
    const config = await oidc.discovery(url, clientId, {}, authenticate, { [oidc.customFetch]: this.#fetch });
    // The library's own comparison accepts Entra's issuers for all tenants, whose admins could claim any group.
    const found = config.serverMetadata().issuer;
    if (found.replace(/\/$/, "") !== base) throw invalid(`its issuer is ${found}, but ${issuer} is configured`);
    return (this.#config = config);
  }

  readonly #fetch: oidc.CustomFetch = async (url, { body, headers, method }) => {
    const { clock, https, stored, signal: parent } = this.#options;
    const form = body instanceof URLSearchParams ? body.toString() : undefined;
    const request = {
      url,
      method,
      headers,
      body: form,
      caPem: stored.spec.caPem,
      caFlag: "`tsswarm sso set --ca-file`",
    };
    const deadline = { clock, ms: REQUEST_MS, what: "its response", parent };
    const answer = await withDeadline(deadline, (signal) => abortable(https(request, signal), signal));
    return new Response(answer.body, {
      status: answer.status,
      headers: { "content-type": answer.headers["content-type"] ?? "" },
    });
  };
}

function explained<T>(call: () => Promise<T>): Promise<T> {
  return call().catch((error: unknown) => Promise.reject(explain(error)));
}

/** Drops the cause, which may hold tokens. */
function explain(error: unknown): SwarmError {
  const cause = error instanceof oidc.ClientError ? error.cause : undefined;
  let text = errorText(cause instanceof Error ? cause : error);
  let isRejected = false;
  if (error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError) {
    text = error.error_description === undefined ? error.error : `${error.error} (${error.error_description})`;
    isRejected = REJECTIONS.has(error.error);
  } else if (cause instanceof Response) text = `unexpected response with status ${cause.status}`;
  text = sanitizeLine(text.slice(0, TEXT_LENGTH_MAX));
  return isRejected
    ? unauthenticated(`the identity provider rejected the sign-in: ${text}`)
    : unavailable(`the request to the identity provider failed: ${text}`);
}
