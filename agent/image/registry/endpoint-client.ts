// Sends requests to one endpoint as one user, handling the choice of TLS or plain HTTP, auth challenges, tokens and
// redirects. Passwords and tokens are sent only to the endpoint's own origin.

import { abortable } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import type { HttpResponse } from "./response.ts";
import { type Challenge, chosenChallenge, parseChallenges } from "./challenge.ts";
import { PLAIN_ANSWER } from "./connection-error.ts";
import type { Endpoint } from "./endpoints.ts";
import { REDIRECTS_MAX, isRedirect, locationOf, tooManyRedirects } from "./redirects.ts";
import { RegistryError, errorOfResponse } from "./registry-error.ts";
import type { TokenRequest, Tokens } from "./tokens.ts";
import type { HttpRequest, Transport } from "./transport.ts";

export interface EndpointRequest {
  readonly method: HttpRequest["method"];
  /** A path under /v2/, or a full URL that the registry returned. */
  readonly to: string | URL;
  readonly scopes: readonly string[];
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: HttpRequest["body"];
}

/** The result of pinging an endpoint. */
interface PingResult {
  readonly base: URL;
  /** The challenge from /v2/. Some registries send none with a real request. */
  readonly challenge: Challenge | undefined;
}

export interface EndpointClientDeps {
  readonly transport: Transport;
  readonly tokens: Tokens;
  readonly pings: PingCache;
  readonly clock: Clock;
  /** Receives the warnings that a registry sends for users. */
  readonly onWarning: (text: string) => void;
}

/** The errors that a TLS connection gets from a server without TLS. Any other error means that the server has TLS. */
const WITHOUT_TLS: ReadonlySet<string> = new Set([PLAIN_ANSWER, "ECONNREFUSED", "ECONNRESET", "ETIMEDOUT"]);
const ERROR_BYTES_MAX = 65_536;
const PING_TTL_MS = 600_000;
const PINGS_MAX = 1_000;

/** Caches ping results for a few minutes. Invariant: at most PINGS_MAX, the oldest is evicted first. */
export class PingCache {
  readonly #known = new BoundedMap<string, { readonly ping: PingResult; readonly untilMs: number }>(PINGS_MAX);

  get({ bases, route }: Endpoint, nowMs: number): PingResult | undefined {
    const known = this.#known.get(`${bases[0].href} ${route.tls.id}`);
    return known !== undefined && nowMs < known.untilMs ? known.ping : undefined;
  }

  set({ bases, route }: Endpoint, ping: PingResult | undefined, nowMs: number): void {
    const key = `${bases[0].href} ${route.tls.id}`;
    this.#known.delete(key);
    if (ping !== undefined) this.#known.set(key, { ping, untilMs: nowMs + PING_TTL_MS });
  }
}

export class EndpointClient {
  readonly endpoint: Endpoint;
  readonly #login: RegistryLogin | undefined;
  readonly #deps: EndpointClientDeps;

  constructor(endpoint: Endpoint, login: RegistryLogin | undefined, deps: EndpointClientDeps) {
    this.endpoint = endpoint;
    this.#login = login;
    this.#deps = deps;
  }

  /** Returns a successful response with its body unread. Throws RegistryError for any other. */
  async call(call: EndpointRequest, signal: AbortSignal): Promise<HttpResponse> {
    try {
      return await this.#call(call, signal);
    } catch (error) {
      // The endpoint may have enabled or disabled TLS since the last ping.
      const isLost = error instanceof RegistryError && error.status === 0;
      if (isLost) this.#deps.pings.set(this.endpoint, undefined, this.#deps.clock.monotonicMs());
      throw error;
    }
  }

  async #call(call: EndpointRequest, signal: AbortSignal): Promise<HttpResponse> {
    const ping = await this.open(signal);
    const url = call.to instanceof URL ? call.to : new URL(`v2/${call.to}`, ping.base);
    const { scopes } = call;
    const first = { ping, challenge: ping.challenge, scopes, afterMs: -Infinity };
    const authorization = await this.#authorization(first, signal);
    const sentMs = this.#deps.clock.monotonicMs();
    const answer = await this.#follow({ call, url, ping, authorization }, signal);
    if (answer.status < 400) return answer;
    const fault = await this.#fault(answer, ping);
    if (fault.status !== 401) throw fault;
    // The token has expired or lacks a scope.
    const challenge = chosenChallenge(parseChallenges(answer.headers["www-authenticate"])) ?? ping.challenge;
    const wanted = (challenge?.parameters["scope"] ?? "").split(" ").filter((scope) => scope !== "");
    const second = { ping, challenge, scopes: [...new Set([...scopes, ...wanted])], afterMs: sentMs };
    const better = await this.#authorization(second, signal);
    if (better === undefined || better === authorization) throw fault;
    const next = await this.#follow({ call, url, ping, authorization: better }, signal);
    if (next.status < 400) return next;
    throw await this.#fault(next, ping);
  }

  /** Returns the URL of a list's next page. */
  next(answer: HttpResponse): URL | undefined {
    const { link } = answer.headers;
    const next = /<([^>]*)>\s*;\s*rel="?next"?/.exec(Array.isArray(link) ? link.join() : (link ?? ""))?.[1];
    return next === undefined ? undefined : locationOf(next, answer);
  }

  /** Pings the endpoint to determine its scheme and auth challenge. */
  async open(signal: AbortSignal): Promise<PingResult> {
    const { pings, clock } = this.#deps;
    const known = pings.get(this.endpoint, clock.monotonicMs());
    if (known !== undefined) return known;
    const [first, second] = this.endpoint.bases;
    const ping = await this.#ping(first, signal).catch((error: unknown) => {
      if (second === undefined || !(error instanceof RegistryError) || !WITHOUT_TLS.has(error.code)) throw error;
      return this.#ping(second, signal).catch((other: unknown) => {
        // A 400 over plain HTTP means that the server does use TLS, and the first attempt was interrupted.
        throw other instanceof RegistryError && other.status === 400 ? error : other;
      });
    });
    pings.set(this.endpoint, ping, clock.monotonicMs());
    return ping;
  }

  async #ping(base: URL, signal: AbortSignal): Promise<PingResult> {
    const { route } = this.endpoint;
    const answer = await this.#deps.transport.send({ method: "GET", url: new URL("v2/", base), ...route }, signal);
    const isForTls = answer.status === 400 && base.protocol === "http:";
    if (answer.status >= 500 || answer.status === 429 || isForTls)
      throw await this.#fault(answer, { base, challenge: undefined });
    await answer.drop();
    return { base, challenge: chosenChallenge(parseChallenges(answer.headers["www-authenticate"])) };
  }

  async #authorization(
    options: Pick<TokenRequest, "scopes"> & {
      readonly ping: PingResult;
      readonly challenge: Challenge | undefined;
      readonly afterMs: number;
    },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { ping, challenge, scopes, afterMs } = options;
    if (challenge === undefined) return undefined;
    const request = { challenge, login: this.#login, scopes, registry: ping.base, routeTo: this.endpoint.routeTo };
    return this.#deps.tokens.authorization(request, afterMs, signal);
  }

  async #follow(
    options: {
      readonly call: EndpointRequest;
      readonly url: URL;
      readonly ping: PingResult;
      readonly authorization: string | undefined;
    },
    signal: AbortSignal,
  ): Promise<HttpResponse> {
    const { call, ping, authorization } = options;
    const { method, headers, body } = call;
    let { url } = options;
    for (let redirects = 0; ; redirects += 1) {
      const isOwn = url.origin === ping.base.origin;
      const own = authorization !== undefined && isOwn ? { authorization } : {};
      const route = await abortable(this.endpoint.routeTo(url), signal);
      const sent = { method, url, headers: { ...headers, ...own }, ...route };
      let answer = await this.#deps.transport.send(body === undefined ? sent : { ...sent, body }, signal);
      if (!isOwn) answer = await this.#anonymously({ sent, answer, scopes: call.scopes }, signal);
      this.#warn(answer);
      if (!isRedirect(answer, method)) return answer;
      await answer.drop();
      if (redirects === REDIRECTS_MAX) throw tooManyRedirects(ping.base);
      url = locationOf(answer.headers.location, answer);
    }
  }

  /**
   * Repeats a read that was redirected to another registry, with an anonymous token from that one: first a cached
   * token, then a new one. A login has no scopes, and must not succeed anonymously.
   */
  async #anonymously(
    first: { readonly sent: HttpRequest; readonly answer: HttpResponse; readonly scopes: readonly string[] },
    signal: AbortSignal,
  ): Promise<HttpResponse> {
    const { sent } = first;
    let { answer } = first;
    if ((sent.method !== "GET" && sent.method !== "HEAD") || first.scopes.length === 0) return answer;
    for (const afterMs of [-Infinity, this.#deps.clock.monotonicMs()]) {
      const challenge = chosenChallenge(parseChallenges(answer.headers["www-authenticate"]));
      if (answer.status !== 401 || challenge?.scheme !== "bearer") break;
      await answer.drop();
      // The repository may have another name there.
      const scopes = challenge.parameters["scope"]?.split(" ") ?? first.scopes;
      const request = { challenge, login: undefined, scopes, registry: sent.url, routeTo: this.endpoint.routeTo };
      const authorization = await this.#deps.tokens.authorization(request, afterMs, signal).catch((error: unknown) => {
        throw error instanceof RegistryError ? this.#redirected(error, sent.url) : error;
      });
      const headers = { ...sent.headers, ...(authorization === undefined ? {} : { authorization }) };
      answer = await this.#deps.transport.send({ ...sent, headers }, signal);
    }
    return answer;
  }

  #warn({ headers }: HttpResponse): void {
    const text = /^299 +\S+ +"((?:[^"\\]|\\.)*)"/.exec(headers["warning"] ?? "")?.[1];
    if (text !== undefined) this.#deps.onWarning(`${this.endpoint.name}: ${text.replace(/\\(.)/g, "$1")}`);
  }

  async #fault(answer: HttpResponse, ping: PingResult): Promise<RegistryError> {
    const { status, headers, url } = answer;
    const body = await answer.bytes(ERROR_BYTES_MAX).catch((error: unknown) => {
      // The status is enough if the error body cannot be read.
      if (error instanceof RegistryError) return Buffer.alloc(0);
      throw error;
    });
    const fault = errorOfResponse({ status, headers, body }, this.#deps.clock.now());
    return url.origin === ping.base.origin ? fault : this.#redirected(fault, url);
  }

  /** An error from another server says nothing about the registry's permissions. A storage URL may have expired. */
  #redirected({ message, status, isTransient }: RegistryError, { host }: URL): RegistryError {
    const fix = status === 401 ? `. Credentials do not follow redirects: use ${host} in the image name` : "";
    return new RegistryError(`${host} (redirected from ${this.endpoint.bases[0].host}): ${message}${fix}`, {
      status: 0,
      code: "STORAGE",
      isTransient: isTransient || status === 403,
    });
  }
}
