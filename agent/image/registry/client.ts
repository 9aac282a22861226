// The registry client. Combines the other modules of this directory: endpoint selection, requests and error messages.

import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { FoundRepository } from "../../../proto/gen/local.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import type { ImageReference } from "../../../proto/model/image/reference.ts";
import type { BlobProgress, Descriptor, Origin, OutgoingImage, Registries } from "../content.ts";
import { type AddressRule, type Resolver, systemResolver } from "./address-rule.ts";
import { Certificates } from "./certificates.ts";
import { type Endpoint, Endpoints, HUB } from "./endpoints.ts";
import { RegistryError } from "./registry-error.ts";
import { PingCache, EndpointClient } from "./endpoint-client.ts";
import type { Environment } from "./proxy.ts";
import { Push } from "./push.ts";
import { Repository } from "./repository.ts";
import { type Search, searchCatalog, searchHub } from "./search.ts";
import { type Attempt, toUserError } from "./error-messages.ts";
import type { RegistrySettings } from "./settings.ts";
import { Sources, type UnreachableEndpoints } from "./sources.ts";
import { Tokens } from "./tokens.ts";
import { Transport } from "./transport.ts";

export interface RegistryClientOptions {
  readonly settings: RegistrySettings;
  /** Provides the proxy settings. */
  readonly environment: Environment;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Returns this host's credentials for a mirror. Without it, mirrors are accessed anonymously. */
  readonly mirrorLogins?: (mirror: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
  /**
   * Makes a client for deployers. It presents none of the host's credentials or client certificates, and dials the
   * addresses that this rule forbids only for a configured mirror.
   */
  readonly forbids?: AddressRule;
  /** Attempts per request, if not the default. */
  readonly tries?: number;
  /** Whether a registry may lead to the node's own addresses at all, by its name or by referring to them. */
  readonly trusts?: ((registry: string, signal: AbortSignal) => Promise<boolean>) | undefined;
  /** Defaults to the host's. */
  readonly resolve?: Resolver;
  /** Defaults to Docker's, /etc/docker/certs.d. */
  readonly certificatesDir?: string;
  /** Docker Hub's registry. Defaults to https://registry-1.docker.io/. */
  readonly hub?: string;
  /** Docker Hub's search index. Defaults to https://index.docker.io/. */
  readonly hubIndex?: string;
}

const WARNINGS_MAX = 1_000;

export class RegistryClient implements Registries {
  readonly options: RegistryClientOptions;
  readonly #certificates: Certificates;
  readonly #endpoints: Endpoints;
  readonly #transport: Transport;
  readonly #tokens: Tokens;
  readonly #pings = new PingCache();
  readonly #troubles: UnreachableEndpoints = new Map();
  /** The registry warnings that were already logged. Invariant: at most WARNINGS_MAX. */
  readonly #warnings = new Set<string>();

  constructor(options: RegistryClientOptions) {
    const { certificatesDir = "/etc/docker/certs.d", hub = "https://registry-1.docker.io/" } = options;
    this.options = options;
    const { forbids, resolve = systemResolver, settings } = options;
    this.#certificates = new Certificates(certificatesDir, { isAnonymous: forbids !== undefined });
    this.#endpoints = new Endpoints({
      ...options,
      certificates: this.#certificates,
      hub,
      resolve,
    });
    this.#transport = new Transport({
      ...options,
      ruleFor: ({ origin }) =>
        settings.mirrors.some((mirror) => new URL(mirror).origin === origin) ? undefined : forbids,
    });
    this.#tokens = new Tokens({ transport: this.#transport, clock: options.clock });
  }

  resolve(reference: ImageReference, login: RegistryLogin | undefined, signal: AbortSignal): Promise<Descriptor> {
    const name = reference.digest ?? reference.tag ?? "latest";
    return withUserErrors(attemptOf("pull", reference, login), () =>
      this.#repository(reference, login).resolve(name, signal),
    );
  }

  origin(reference: ImageReference, login: RegistryLogin | undefined): Origin {
    const repository = this.#repository(reference, login);
    const attempt = attemptOf("pull", reference, login);
    return {
      name: reference.domain,
      repository: `${reference.domain}/${reference.path}`,
      manifest: (digest, signal) => withUserErrors(attempt, () => repository.manifest(digest, signal)),
      blob: async function* (blob, { from }, signal) {
        try {
          yield* repository.blob(blob, from, signal);
        } catch (error) {
          throw toUserError(error, attempt);
        }
      },
    };
  }

  tags(reference: ImageReference, login: RegistryLogin | undefined, signal: AbortSignal): Promise<readonly string[]> {
    return withUserErrors(attemptOf("pull", reference, login), () => this.#repository(reference, login).tags(signal));
  }

  push(
    target: { readonly reference: ImageReference; readonly login: RegistryLogin | undefined },
    image: OutgoingImage,
    onProgress: (progress: BlobProgress) => void,
    signal: AbortSignal,
  ): Promise<Descriptor> {
    const { reference, login } = target;
    const { domain, path, tag } = reference;
    return withUserErrors(attemptOf("push", reference, login), async () => {
      const line = this.#line(await abortable(this.#endpoints.registry(domain), signal), login);
      return new Push({ line, domain, path, tag, trying: this.options, onProgress }).run(image, signal);
    });
  }

  async logIn(login: RegistryLogin, signal: AbortSignal): Promise<{ readonly identityToken: string }> {
    const endpoint = await abortable(this.#endpoints.registry(login.registry), signal);
    const line = this.#line(endpoint, login);
    try {
      const { base, challenge } = await line.open(signal);
      if (challenge?.scheme !== "bearer") {
        await (await line.call({ method: "GET", to: "", scopes: [] }, signal)).drop();
        return { identityToken: "" };
      }
      // Not every registry accepts a token without a scope for /v2/, so being issued a token is proof enough.
      const request = { challenge, login, scopes: [], registry: base, routeTo: endpoint.routeTo };
      return { identityToken: (await this.#tokens.request(request, true, signal)).refreshToken };
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      const isRefused = error.status === 401 || error.status === 403;
      const message = isRefused
        ? `login attempt to ${login.registry} failed: ${error.message}`
        : `cannot log in to ${login.registry}: ${error.message}`;
      throw new SwarmError(isRefused ? "Unauthenticated" : "Unavailable", message, { cause: error });
    }
  }

  /** Searches repository names on Docker Hub, or on the registry that the term starts with ("registry.example/web"). */
  async search(
    search: Search,
    login: RegistryLogin | undefined,
    signal: AbortSignal,
  ): Promise<readonly FoundRepository[]> {
    const [, host, rest = search.term] = /^([^/]*[.:][^/]*|localhost)\/(.*)$/.exec(search.term) ?? [];
    const domain = host === undefined || host === "index.docker.io" ? HUB : host;
    const { hubIndex = "https://index.docker.io/", clock } = this.options;
    try {
      if (domain === HUB) {
        const tls = await this.#certificates.verified();
        const parts = { transport: this.#transport, tls, index: hubIndex, nowMs: clock.now() };
        return await searchHub(parts, { ...search, term: rest }, signal);
      }
      const line = this.#line(await abortable(this.#endpoints.registry(domain), signal), login);
      return await searchCatalog(line, { ...search, term: rest }, signal);
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      throw new SwarmError("Unavailable", `cannot search ${domain}: ${error.message}`, { cause: error });
    }
  }

  /** Closes idle connections. */
  close(): void {
    this.#transport.close();
  }

  #repository({ domain, path }: ImageReference, login: RegistryLogin | undefined): Repository {
    const lines = async (): Promise<readonly EndpointClient[]> => {
      const endpoints = await this.#endpoints.sources(domain);
      return endpoints.map((endpoint) => this.#line(endpoint, endpoint.isMirror ? undefined : login));
    };
    const authenticated = async (mirror: Endpoint, signal: AbortSignal): Promise<readonly EndpointClient[]> => {
      if (this.options.forbids !== undefined) return [];
      if (!this.#endpoints.acceptsCredentials(mirror)) return [];
      const logins = (await this.options.mirrorLogins?.(mirror.name, signal)) ?? [];
      return logins.map((own) => this.#line(mirror, own));
    };
    const onWarning = (text: string): void => this.#warn(text);
    return new Repository({
      path,
      sources: new Sources({ lines, trying: this.options, troubles: this.#troubles, authenticated, onWarning }),
      transport: this.#transport,
      foreignRoute: async (url) => ({
        ...(await (await this.#endpoints.registry(domain)).routeTo(url)),
        tls: await this.#certificates.verified(),
      }),
    });
  }

  /** Throws InvalidArgument for another registry's credentials, so that a password never reaches the wrong host. */
  #line(endpoint: Endpoint, login: RegistryLogin | undefined): EndpointClient {
    if (login !== undefined && login.registry !== endpoint.name) {
      throw invalid(`the credentials are for ${login.registry}, not for ${endpoint.name}`);
    }
    const { clock } = this.options;
    const onWarning = (text: string): void => this.#warn(text);
    return new EndpointClient(endpoint, login, {
      transport: this.#transport,
      tokens: this.#tokens,
      pings: this.#pings,
      clock,
      onWarning,
    });
  }

  #warn(text: string): void {
    if (this.#warnings.has(text) || this.#warnings.size >= WARNINGS_MAX) return;
    this.#warnings.add(text);
    this.options.logger.warn(text);
  }
}

function attemptOf(what: Attempt["what"], reference: ImageReference, login: RegistryLogin | undefined): Attempt {
  return { what, reference, username: login?.username };
}

async function withUserErrors<T>(attempt: Attempt, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw toUserError(error, attempt);
  }
}
