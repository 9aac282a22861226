// Finds a registry's endpoints: its own address, preceded by any Docker Hub mirrors. Decides which servers may be
// used without a valid certificate. If that depends on an address, only that address is dialed.

import { isIP } from "node:net";
import { invalid } from "../../../proto/base/errors.ts";
import { type Resolver, isNodeLocal } from "./address-rule.ts";
import type { Certificates } from "./certificates.ts";
import { type Environment, bareHost, isInCidr, isLoopback, proxyFor } from "./proxy.ts";
import type { RegistrySettings } from "./settings.ts";
import type { Route } from "./transport.ts";

export interface ServerRoute extends Route {
  /** Whether the operator has listed the server as insecure, by its name or by the addresses that are dialed. */
  readonly isListed: boolean;
}

export interface Endpoint {
  /** The display name: "docker.io", "mirror.example:5000". */
  readonly name: string;
  /** Each ends in "/". The second is the plain HTTP fallback, present only where that is allowed. */
  readonly bases: readonly [URL, URL?];
  readonly route: ServerRoute;
  /** Returns the route for any URL that the endpoint refers to, such as a token server or a redirect. */
  readonly routeTo: (url: URL) => Promise<ServerRoute>;
  /** A mirror never receives Docker Hub credentials. */
  readonly isMirror: boolean;
}

export const HUB = "docker.io";

export interface EndpointsOptions {
  readonly settings: RegistrySettings;
  readonly certificates: Certificates;
  readonly environment: Environment;
  /** The URL of Docker Hub's registry. */
  readonly hub: string;
  readonly resolve: Resolver;
  readonly trusts?: ((registry: string, signal: AbortSignal) => Promise<boolean>) | undefined;
}

export class Endpoints {
  readonly #options: EndpointsOptions;

  constructor(options: EndpointsOptions) {
    this.#options = options;
  }

  /** Returns the endpoints to try for an image of `domain`, in order. The registry itself comes last. */
  async sources(domain: string): Promise<readonly Endpoint[]> {
    const mirrors = domain === HUB ? this.#options.settings.mirrors : [];
    const found = mirrors.map((mirror) => this.#mirror(new URL(mirror)));
    return Promise.all([...found, this.registry(domain)]);
  }

  /** Returns the registry itself, for pushes and logins. Rejects with InvalidArgument for a malformed address. */
  async registry(domain: string): Promise<Endpoint> {
    const { certificates, hub, trusts } = this.#options;
    if (domain === HUB) {
      const url = new URL(hub);
      const tls = await (isLoopback(bareHost(url.hostname))
        ? certificates.unverified(url.host)
        : certificates.verified());
      return this.#endpoint({ name: HUB, bases: [url], route: { tls, isListed: false }, isMirror: false });
    }
    if (!URL.canParse(`https://${domain}/`)) throw invalid(`invalid registry address "${domain}": bad host or port`);
    const url = new URL(`https://${domain}/`);
    const insecure = await this.#insecure(url, { name: domain, includesLoopback: true });
    const route = insecure ?? { tls: await certificates.verified(domain), isListed: false };
    const bases: Endpoint["bases"] = insecure === undefined ? [url] : [url, new URL(`http://${domain}/`)];
    const endpoint = this.#endpoint({ name: domain, bases, route, isMirror: false });
    const host = bareHost(url.hostname);
    // Such a name cannot change its meaning, and a deployer needs a grant for it.
    if (trusts === undefined || host === "localhost" || (isIP(host) !== 0 && isNodeLocal(host))) return endpoint;
    const guarded = (to: ServerRoute): ServerRoute => ({ ...to, isTrusted: (signal) => trusts(domain, signal) });
    return { ...endpoint, route: guarded(route), routeTo: (to) => endpoint.routeTo(to).then(guarded) };
  }

  /** Whether a mirror may be sent its own credentials. An http URL alone does not allow that. */
  acceptsCredentials({ bases: [url], route }: Endpoint): boolean {
    return url.protocol === "https:" || isLoopback(bareHost(url.hostname)) || route.isListed;
  }

  async #mirror(url: URL): Promise<Endpoint> {
    const { certificates } = this.#options;
    const route = (await this.#insecure(url, { name: url.host, includesLoopback: true })) ?? {
      tls: await (url.protocol === "http:" ? certificates.unverified(url.host) : certificates.verified(url.host)),
      isListed: false,
    };
    return this.#endpoint({ name: url.host, bases: [url], route, isMirror: true });
  }

  #endpoint(own: Omit<Endpoint, "routeTo">): Endpoint {
    const isOwn = (url: URL): boolean => own.bases.some((base) => base?.origin === url.origin);
    return { ...own, routeTo: (url) => (isOwn(url) ? Promise.resolve(own.route) : this.#referred(url, own)) };
  }

  /** Another server is judged by its own name and addresses. It shares only the endpoint's certs.d directory. */
  async #referred(url: URL, { bases: [base], name, route }: Omit<Endpoint, "routeTo">): Promise<ServerRoute> {
    const { certificates } = this.#options;
    const host = bareHost(base.hostname);
    // A new lookup would let a remote registry's name server choose the answer.
    const isLocal =
      host === "localhost" || (route.addresses ?? [host]).every((each) => isIP(each) !== 0 && isNodeLocal(each));
    const insecure = await this.#insecure(url, { name: url.host, includesLoopback: isLocal });
    if (insecure !== undefined)
      return { ...insecure, tls: route.tls.isVerified ? await certificates.unverified(name) : route.tls };
    return {
      tls: route.tls.isVerified ? route.tls : await certificates.verified(name),
      isListed: false,
      isRemote: !isLocal,
      referrer: name,
    };
  }

  /**
   * Returns the route to a server that is listed by name, or has an address in an insecure range. `name` includes the
   * port as the user wrote it.
   */
  async #insecure(
    url: URL,
    { includesLoopback, name }: { readonly name: string; readonly includesLoopback: boolean },
  ): Promise<ServerRoute | undefined> {
    const { certificates, settings } = this.#options;
    const names = [name.toLowerCase(), ...(url.protocol === "http:" && url.port === "" ? [`${url.host}:80`] : [])];
    const isNamed = names.some((each) => settings.insecure.includes(each));
    const blocks = settings.insecure.filter((entry) => entry.includes("/"));
    if (!isNamed && blocks.length === 0 && !includesLoopback) return undefined;
    const isListed = (address: string): boolean => blocks.some((block) => isInCidr(address, block));
    const all = await this.#addresses(url);
    if (isNamed) {
      const isLocal = all.length > 0 && all.every(isLoopback);
      return { tls: await certificates.unverified(name), addresses: isLocal ? all : undefined, isListed: true };
    }
    const addresses = all.filter((address) => isListed(address) || (includesLoopback && isLoopback(address)));
    if (addresses.length === 0) return undefined;
    // No lookup can change an IP address, so a proxy may still be used for it.
    const pinned = isIP(bareHost(url.hostname)) === 0 ? addresses : undefined;
    return { tls: await certificates.unverified(name), addresses: pinned, isListed: addresses.every(isListed) };
  }

  async #addresses(url: URL): Promise<readonly string[]> {
    const { environment, resolve } = this.#options;
    const host = bareHost(url.hostname);
    if (isIP(host) !== 0) return [host];
    // Behind a proxy, the name may not resolve correctly on this host.
    if (proxyFor(url, environment) !== undefined) return [];
    // The connection reports a failed lookup.
    return resolve(host).catch(() => []);
  }
}
