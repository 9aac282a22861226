// Sends one HTTP request over pooled connections, with connect and idle timeouts but no limit on the total transfer
// time. Independent of registries and credentials.

import { type Agent, type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { abortable } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { HttpResponse } from "./response.ts";
import type { TlsSettings } from "./certificates.ts";
import { connectionError } from "./connection-error.ts";
import { RegistryError } from "./registry-error.ts";
import {
  type AddressRule,
  FORBIDDEN_ADDRESS,
  type Resolver,
  checkHost,
  guardedLookup,
  isNodeLocal,
  systemResolver,
} from "./address-rule.ts";
import { type Environment, bareHost, proxyFor } from "./proxy.ts";
import { httpAgent } from "./http-agent.ts";
import { IdleTimeout } from "./idle-timeout.ts";

export interface HttpRequestBody {
  readonly sizeBytes: number;
  /** Each call streams the body from the start. */
  read(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** How to connect to a server. */
export interface Route {
  /** Used for https. */
  readonly tls: TlsSettings;
  /** If set, the connection goes directly to one of these, and the name is not resolved again. */
  readonly addresses?: readonly string[] | undefined;
  /** The server must not be at a loopback or link-local address. */
  readonly isRemote?: boolean;
  /** The registry that refers to the server, and whose certs.d directory `tls` comes from. */
  readonly referrer?: string;
  /** Consulted before a loopback or link-local address is dialed that the fields above allow. */
  readonly isTrusted?: ((signal: AbortSignal) => Promise<boolean>) | undefined;
}

export interface HttpRequest extends Route {
  readonly method: "GET" | "HEAD" | "POST" | "PUT";
  readonly url: URL;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: HttpRequestBody;
}

export interface TransportOptions {
  readonly clock: Clock;
  readonly environment: Environment;
  /** Returns the rule for the addresses of a URL's server, if there is one. */
  readonly ruleFor?: (url: URL) => AddressRule | undefined;
  readonly resolve?: Resolver;
}

/** Covers DNS, the TCP connection and the TLS handshake. */
const CONNECT_MS = 15_000;
/** Timeout between two chunks of a request body. */
const SEND_MS = 60_000;
/**
 * From the last byte sent to the first byte of the response. After a large upload, a registry first moves the layer
 * into place.
 */
const RESPONSE_MS = 60_000;
const UPLOAD_RESPONSE_MS = 300_000;
/** Idle connections per host. Servers close them after a minute or two. */
const IDLE_CONNECTIONS_MAX = 8;
const IDLE_MS = 30_000;
const AGENTS_MAX = 100;

const REMOTE_ONLY: AddressRule = Object.assign((address: string) => isNodeLocal(address), {
  advice: "which a remote registry cannot refer to",
  trustsProxy: true,
});

/** The server closed a pooled connection just as it was reused. */
class Stale extends RegistryError {}

export class Transport {
  readonly #clock: Clock;
  readonly #environment: Environment;
  readonly #ruleFor: TransportOptions["ruleFor"];
  readonly #resolve: Resolver;
  /** Invariant: at most AGENTS_MAX, the oldest is evicted first. */
  readonly #agents = new BoundedMap<string, Agent>(AGENTS_MAX, (agent) => agent.destroy());

  constructor(options: TransportOptions) {
    this.#ruleFor = options.ruleFor;
    this.#resolve = options.resolve ?? systemResolver;
    this.#clock = options.clock;
    this.#environment = options.environment;
  }

  /**
   * Resolves when the headers arrive. The caller must read or drop the body. Throws RegistryError if there is no
   * response, or the signal's reason if it aborts.
   */
  async send(call: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const { isRemote = false, isTrusted } = call;
    try {
      return await this.#sendChecked({ ...call, isRemote: isRemote || isTrusted !== undefined }, signal);
    } catch (error) {
      if (!(error instanceof RegistryError) || error.code !== FORBIDDEN_ADDRESS) throw error;
      if (this.#rule(call) === REMOTE_ONLY) {
        const message = `${error.message}. To allow that, start tsswarmd with --insecure-registry ${call.url.host}`;
        throw new RegistryError(message, {
          status: 0,
          code: FORBIDDEN_ADDRESS,
          isTransient: false,
          isUnlistedReferral: isRemote,
        });
      }
      if (isRemote || isTrusted === undefined) throw error;
      if (!(await isTrusted(signal))) {
        const message = `${call.url.hostname} is a loopback or link-local address of the node, which a deployer's registry may use only if an image or login grant covers it`;
        throw new RegistryError(message, { status: 0, code: FORBIDDEN_ADDRESS, isTransient: false });
      }
      return await this.#sendChecked(call, signal);
    }
  }

  async #sendChecked(call: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const { method, url } = call;
    const forbids = this.#rule(call);
    if (forbids !== undefined) {
      const isProxied = this.#proxy(call) !== undefined;
      const checked = checkHost(bareHost(url.hostname), { forbids, isProxied, resolve: this.#resolve }).catch(
        (error: unknown) => {
          throw connectionError(error, method, url);
        },
      );
      await abortable(checked, signal);
    }
    try {
      return await this.#send(call, signal);
    } catch (error) {
      if (!(error instanceof Stale)) throw error;
      return await this.#send(call, signal);
    }
  }

  #rule({ isRemote = false, url }: HttpRequest): AddressRule | undefined {
    return this.#ruleFor?.(url) ?? (isRemote ? REMOTE_ONLY : undefined);
  }

  #proxy({ addresses, url }: HttpRequest): string | undefined {
    return addresses === undefined ? proxyFor(url, this.#environment) : undefined;
  }

  async #send(call: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    signal.throwIfAborted();
    const { method, url } = call;
    const isTls = url.protocol === "https:";
    const length = call.body === undefined ? {} : { "content-length": String(call.body.sizeBytes) };
    const request = (isTls ? httpsRequest : httpRequest)(url, {
      method,
      agent: this.#agent(call),
      headers: { "user-agent": "tsswarm", "accept-encoding": "identity", ...length, ...call.headers },
    });
    const stop = (error: Error): void => {
      request.destroy(error);
      // A request that waits for a proxy's tunnel has no socket, and would report the error only once it gets one.
      if (request.socket === null) request.emit("error", error);
    };
    const idleTimeout = new IdleTimeout(this.#clock, stop);
    const abort = (): void => stop(new Error("aborted"));
    signal.addEventListener("abort", abort, { once: true });
    const release = (): void => {
      idleTimeout.end();
      signal.removeEventListener("abort", abort);
    };
    try {
      const response = await this.#exchange(request, call, idleTimeout);
      return new HttpResponse({ request, response, url, idleTimeout, signal, release });
    } catch (error) {
      release();
      request.destroy();
      signal.throwIfAborted();
      const isReused = request.reusedSocket && call.body === undefined;
      const isStale = isReused && error instanceof RegistryError && error.code === "ECONNRESET";
      throw isStale
        ? new Stale(error.message, { status: 0, code: error.code, isTransient: true, cause: error })
        : error;
    }
  }

  close(): void {
    for (const agent of this.#agents.values()) agent.destroy();
    this.#agents.clear();
  }

  async #exchange(
    request: ClientRequest,
    { method, url, body, referrer }: HttpRequest,
    idleTimeout: IdleTimeout,
  ): Promise<IncomingMessage> {
    idleTimeout.expect(CONNECT_MS, `could not connect to ${url.host}`, false);
    const answered = new Promise<IncomingMessage>((resolve, reject) => {
      request.once("response", resolve);
      // Stays attached for the life of the request. An error after the headers is reported by the body.
      request.on("error", (error) => reject(connectionError(error, method, url, referrer)));
      request.once("close", () => reject(connectionError(new Error("connection closed"), method, url)));
    });
    const isConnected = new Promise<void>((resolve) => {
      request.once("socket", (socket) => {
        if (!socket.connecting) resolve();
        else socket.once(url.protocol === "https:" ? "secureConnect" : "connect", resolve);
      });
    });
    if (body === undefined) request.end();
    else request.flushHeaders();
    await Promise.race([isConnected, answered]);
    if (body !== undefined) await sendBody({ request, body, idleTimeout, answered, host: url.host });
    idleTimeout.expect(body === undefined ? RESPONSE_MS : UPLOAD_RESPONSE_MS, `no response from ${url.host}`);
    return answered;
  }

  #agent(call: HttpRequest): Agent {
    const { addresses, tls, url } = call;
    const isTls = url.protocol === "https:";
    const proxy = this.#proxy(call);
    const forbids = proxy === undefined ? this.#rule(call) : undefined;
    const key = JSON.stringify([isTls ? tls.id : "", proxy, forbids === undefined, addresses]);
    const known = this.#agents.get(key);
    if (known !== undefined) return known;
    const resolve = addresses === undefined ? this.#resolve : () => Promise.resolve(addresses);
    const route = { url, proxy, clock: this.#clock };
    const agent = httpAgent(route, {
      keepAlive: true,
      maxFreeSockets: IDLE_CONNECTIONS_MAX,
      timeout: IDLE_MS,
      lookup: guardedLookup(forbids ?? (() => false), resolve),
      ...(isTls ? { secureContext: tls.context, rejectUnauthorized: tls.isVerified } : {}),
    });
    this.#agents.set(key, agent);
    return agent;
  }
}

/** Stops if the response arrives early, which means a rejection. Rethrows errors from reading the body. */
async function sendBody(options: {
  readonly request: ClientRequest;
  readonly body: HttpRequestBody;
  readonly idleTimeout: IdleTimeout;
  readonly answered: Promise<unknown>;
  readonly host: string;
}): Promise<void> {
  const { request, body, idleTimeout, answered, host } = options;
  const state = { isOver: false, goOn: (): void => undefined };
  const end = (): void => {
    state.isOver = true;
    state.goOn();
  };
  answered.then(end, end);
  request.on("drain", () => state.goOn());
  let sentBytes = 0;
  for await (const piece of body.read()) {
    if (state.isOver) return;
    sentBytes += piece.length;
    idleTimeout.expect(SEND_MS, `the upload to ${host} stalled: no data accepted`);
    if (!request.write(piece)) await new Promise<void>((resolve) => (state.goOn = resolve));
    idleTimeout.end();
  }
  if (state.isOver) return;
  // Otherwise the server would wait for the rest, or read it from the next request.
  if (sentBytes !== body.sizeBytes) {
    throw new SwarmError(
      "Internal",
      `the request body for ${host} has ${sentBytes} bytes instead of ${body.sizeBytes}`,
    );
  }
  request.end();
}
