// Responds to auth challenges with a password, or with a token from a token server. Tokens are cached by scope and
// credentials until they expire.

import { createHash } from "node:crypto";
import { abortable } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { objectOrEmpty, tryParseJson } from "../../../proto/base/json.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { REDIRECTS_MAX, isRedirect, locationOf, tooManyRedirects } from "./redirects.ts";
import type { HttpResponse } from "./response.ts";
import type { Challenge } from "./challenge.ts";
import type { Endpoint, ServerRoute } from "./endpoints.ts";
import { RegistryError, errorOfResponse } from "./registry-error.ts";
import { checkRealm } from "./realm.ts";
import type { HttpRequest, Transport } from "./transport.ts";

export interface TokenRequest {
  readonly challenge: Challenge;
  readonly login: RegistryLogin | undefined;
  /** "repository:library/web:pull" */
  readonly scopes: readonly string[];
  /** The registry that sent the challenge. */
  readonly registry: URL;
  readonly routeTo: Endpoint["routeTo"];
}

interface TokenServer extends ServerRoute {
  readonly url: URL;
}

export interface IssuedToken {
  readonly token: string;
  /** Replaces the password from now on. "" if none was issued. */
  readonly refreshToken: string;
  readonly lifeS: number;
}

/** The specification's default lifetime. */
const LIFE_S = 60;
/** A token is renewed when this fraction of its lifetime is left. */
const REST = 0.1;
const RESPONSE_BYTES_MAX = 1_048_576;
const TOKENS_MAX = 1_000;
const CLIENT = "tsswarm";
/** The statuses returned by token servers that do not support the OAuth2 POST request. */
const OLD_FORM: ReadonlySet<number> = new Set([400, 401, 404, 405]);

export interface TokensOptions {
  readonly transport: Transport;
  readonly clock: Clock;
}

export class Tokens {
  readonly #transport: Transport;
  readonly #clock: Clock;
  /**
   * Keyed by a hash, so that no password is used as a key. Invariant: at most TOKENS_MAX, the oldest is evicted first.
   */
  readonly #cached = new BoundedMap<
    string,
    { readonly value: string; readonly fromMs: number; readonly untilMs: number }
  >(TOKENS_MAX);
  /** Token requests in flight. An image's layers all need the same token at the same time. */
  readonly #inFlight = new Map<string, Promise<void>>();

  constructor(options: TokensOptions) {
    this.#transport = options.transport;
    this.#clock = options.clock;
  }

  /**
   * Returns the `Authorization` value, or undefined if there is nothing to send. Ignores tokens requested before the
   * monotonic time `afterMs`.
   */
  async authorization(request: TokenRequest, afterMs: number, signal: AbortSignal): Promise<string | undefined> {
    const { challenge, login } = request;
    if (challenge.scheme === "basic") return login && basic(login.username, login.password || login.identityToken);
    if (login !== undefined && login.registryToken !== "") return `Bearer ${login.registryToken}`;
    const key = keyOf(request);
    for (;;) {
      const cached = this.#cached.get(key);
      if (cached !== undefined && cached.fromMs > afterMs && this.#clock.monotonicMs() < cached.untilMs)
        return cached.value;
      const inFlight = this.#inFlight.get(key);
      if (inFlight === undefined) break;
      // If the first caller was canceled, this one makes the request itself.
      await abortable(inFlight, signal);
    }
    const pending = this.#fetchAndCache(key, request, signal);
    const settled = pending.then(
      () => undefined,
      () => undefined,
    );
    this.#inFlight.set(key, settled);
    try {
      return await pending;
    } finally {
      this.#inFlight.delete(key);
    }
  }

  async #fetchAndCache(key: string, request: TokenRequest, signal: AbortSignal): Promise<string> {
    const startMs = this.#clock.monotonicMs();
    const { token, lifeS } = await this.request(request, false, signal);
    const value = `Bearer ${token}`;
    this.#cached.set(key, { value, fromMs: startMs, untilMs: startMs + lifeS * 1000 * (1 - REST) });
    return value;
  }

  /** Requests a token. With `isLogin`, also requests a refresh token to replace the password. Throws RegistryError. */
  async request(request: TokenRequest, isLogin: boolean, signal: AbortSignal): Promise<IssuedToken> {
    const { login } = request;
    const realm = await abortable(tokenServer(request.challenge.parameters["realm"] ?? "", request), signal);
    if (login !== undefined && login.identityToken !== "") {
      try {
        return await this.#post(realm, request, login.identityToken, signal);
      } catch (error) {
        if (!(error instanceof RegistryError) || !OLD_FORM.has(error.status)) throw error;
      }
    }
    return this.#get(realm, request, isLogin, signal);
  }

  async #post(
    realm: TokenServer,
    request: TokenRequest,
    refreshToken: string,
    signal: AbortSignal,
  ): Promise<IssuedToken> {
    const { challenge, scopes } = request;
    const form = new URLSearchParams({
      grant_type: "refresh_token",
      refresh_token: refreshToken,
      service: challenge.parameters["service"] ?? "",
      client_id: CLIENT,
      scope: scopes.join(" "),
    });
    const bytes = Buffer.from(form.toString());
    const body = { sizeBytes: bytes.length, read: () => [bytes] };
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    return this.#send({ ...realm, method: "POST", headers, body }, request, signal);
  }

  async #get(realm: TokenServer, request: TokenRequest, isLogin: boolean, signal: AbortSignal): Promise<IssuedToken> {
    const { challenge, login, scopes } = request;
    const url = new URL(realm.url);
    const { service } = challenge.parameters;
    if (service !== undefined) url.searchParams.set("service", service);
    for (const scope of scopes) url.searchParams.append("scope", scope);
    const authorization = login && basic(login.username, login.password || login.identityToken);
    if (login !== undefined && login.username !== "") url.searchParams.set("account", login.username);
    if (isLogin) {
      url.searchParams.set("offline_token", "true");
      url.searchParams.set("client_id", CLIENT);
    }
    const headers = authorization === undefined ? {} : { authorization };
    return this.#send({ ...realm, method: "GET", url, headers }, request, signal);
  }

  /** Follows redirects, each to a valid token server. Credentials stay on the host that the registry named. */
  async #send(first: HttpRequest, request: TokenRequest, signal: AbortSignal): Promise<IssuedToken> {
    let call = first;
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
      const answer = await this.#transport.send(call, signal);
      if (!isRedirect(answer, call.method)) return this.#given(answer);
      await answer.drop();
      const location = locationOf(answer.headers.location, answer);
      if (request.login !== undefined && location.hostname !== first.url.hostname) {
        const message = `token server ${first.url.host} redirects to ${location.host}, which is not sent credentials`;
        throw new RegistryError(message, { status: 401, code: "UNAUTHORIZED", isTransient: false });
      }
      const { body, headers = {}, method } = first;
      const next = await abortable(tokenServer(location.href, request), signal);
      call = { ...next, method, headers, ...(body === undefined ? {} : { body }) };
    }
    throw tooManyRedirects(first.url);
  }

  async #given(answer: HttpResponse): Promise<IssuedToken> {
    const { status, headers } = answer;
    const body = await answer.bytes(RESPONSE_BYTES_MAX);
    if (status !== 200) throw errorOfResponse({ status, headers, body }, this.#clock.now());
    const given = objectOrEmpty(tryParseJson(body.toString()));
    const token = given["token"] || given["access_token"];
    if (typeof token !== "string" || /[^\x21-\x7e]/.test(token)) {
      const message = `${answer.url.host} responded without a token`;
      throw new RegistryError(message, { status: 0, code: "TOKEN", isTransient: false });
    }
    const lifeS = Number(given["expires_in"]);
    const refreshToken = given["refresh_token"];
    return {
      token,
      refreshToken: typeof refreshToken === "string" ? refreshToken : "",
      lifeS: lifeS > 0 ? lifeS : LIFE_S,
    };
  }
}

async function tokenServer(realm: string, { login, registry, routeTo }: TokenRequest): Promise<TokenServer> {
  // The check and the connection share one lookup.
  let route: ServerRoute | undefined;
  const isListed = async (server: URL): Promise<boolean> => (route = await routeTo(server)).isListed;
  const url = await checkRealm(realm, { registry, hasCredentials: login !== undefined, isListed });
  return { ...(route ?? (await routeTo(url))), url };
}

function basic(username: string, secret: string): string | undefined {
  return secret === "" ? undefined : `Basic ${Buffer.from(`${username}:${secret}`).toString("base64")}`;
}

function keyOf({ challenge, login, scopes, registry }: TokenRequest): string {
  const { realm, service } = challenge.parameters;
  const identity = login && [login.username, login.password, login.identityToken];
  return createHash("sha256")
    .update(JSON.stringify([registry.origin, realm, service, [...scopes].sort(), identity]))
    .digest("hex");
}
