// Finds a registry's endpoints: its own address, preceded by any Docker Hub mirrors. Decides which endpoints may be
// used without a valid certificate.

import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { Certificates, TlsSettings } from "./certificates.ts";
import { type Environment, bareHost, isInCidr, isLoopback, proxyFor } from "./proxy.ts";
import type { RegistrySettings } from "./settings.ts";

export interface Endpoint {
  /** The display name: "docker.io", "mirror.example:5000". */
  readonly name: string;
  /** Each ends in "/". The second is the plain HTTP fallback, present only where that is allowed. */
  readonly bases: readonly [URL, URL?];
  readonly tls: TlsSettings;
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
    const { certificates, hub } = this.#options;
    if (domain === HUB) {
      const url = new URL(hub);
      const tls = await (isLoopback(bareHost(url.hostname))
        ? certificates.unverified(url.host)
        : certificates.verified());
      return { name: HUB, bases: [url], tls, isMirror: false };
    }
    if (!URL.canParse(`https://${domain}/`))
      throw new SwarmError("InvalidArgument", `invalid registry address "${domain}": bad host or port`);
    const url = new URL(`https://${domain}/`);
    if (!(await this.#isInsecure(url, domain))) {
      return { name: domain, bases: [url], tls: await certificates.verified(domain), isMirror: false };
    }
    return {
      name: domain,
      bases: [url, new URL(`http://${domain}/`)],
      tls: await certificates.unverified(domain),
      isMirror: false,
    };
  }

  /** Whether the operator has listed a server as insecure, by its name or by all its addresses. */
  async isListed(url: URL): Promise<boolean> {
    const { insecure } = this.#options.settings;
    if (insecure.includes(url.host) || (url.port === "" && insecure.includes(`${url.host}:80`))) return true;
    const addresses = await this.#addresses(url);
    return addresses.length > 0 && addresses.every((address) => insecure.some((block) => isInCidr(address, block)));
  }

  /** Whether a mirror may be sent its own credentials. An http URL alone does not allow that. */
  async acceptsCredentials({ bases: [url] }: Endpoint): Promise<boolean> {
    return url.protocol === "https:" || isLoopback(bareHost(url.hostname)) || (await this.isListed(url));
  }

  async #mirror(url: URL): Promise<Endpoint> {
    const { certificates } = this.#options;
    const isUnverified = url.protocol === "http:" || (await this.#isInsecure(url));
    const tls = await (isUnverified ? certificates.unverified(url.host) : certificates.verified(url.host));
    return { name: url.host, bases: [url], tls, isMirror: true };
  }

  /** Matches by name, or by an address in an insecure CIDR range. `domain` includes the port as the user wrote it. */
  async #isInsecure(url: URL, domain = url.host): Promise<boolean> {
    const { insecure } = this.#options.settings;
    if (insecure.includes(domain.toLowerCase())) return true;
    const addresses = await this.#addresses(url);
    return addresses.some((address) => isLoopback(address) || insecure.some((block) => isInCidr(address, block)));
  }

  async #addresses(url: URL): Promise<readonly string[]> {
    const host = bareHost(url.hostname);
    if (isIP(host) !== 0) return [host];
    // Behind a proxy, the name may not resolve correctly on this host.
    if (proxyFor(url, this.#options.environment) !== undefined) return [];
    const addresses = await lookup(host, { all: true }).catch(() => []);
    return addresses.map(({ address }) => address);
  }
}
