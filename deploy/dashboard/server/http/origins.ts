// The names under which browsers may reach the dashboard. Checking the Host header defeats DNS rebinding.

import { invalid } from "../../../../proto/base/errors.ts";

/** An IPv6 address is in brackets. */
export function isLoopbackHost(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|\[::1\])$/.test(host);
}

export class Origins {
  readonly #scheme: string;
  readonly #configured: readonly URL[];

  constructor(scheme: "http:" | "https:", configured: readonly string[]) {
    this.#scheme = scheme;
    this.#configured = configured.map((text) => {
      const url = URL.parse(text);
      if (url?.protocol !== "https:" && url?.protocol !== scheme)
        throw invalid(`invalid dashboard origin "${text}": expected https://HOST:PORT`);
      return url;
    });
  }

  /** The origin of a Host header, if it is allowed. Loopback names may have any port, as behind `ssh -L`. */
  ofHost(host: string | undefined): string | undefined {
    if (host === undefined || !/^([\w.-]+|\[[\da-f:.]+\])(:\d+)?$/i.test(host)) return undefined;
    const match = this.#configured.find(({ origin, protocol }) => URL.parse(`${protocol}//${host}`)?.origin === origin);
    if (match !== undefined) return match.origin;
    const url = URL.parse(`${this.#scheme}//${host}`);
    return url !== null && isLoopbackHost(url.hostname) ? url.origin : undefined;
  }

  /** Normalizes an origin. Throws InvalidArgument if browsers could not use it. */
  checked(origin: string): string {
    const url = URL.parse(origin);
    if (url !== null && this.ofHost(url.host) === url.origin) return url.origin;
    const allowed = [...this.#configured.map((each) => each.origin), "a loopback address"].join(" or ");
    throw invalid(`the dashboard is not served at "${origin}": use ${allowed}`);
  }
}
