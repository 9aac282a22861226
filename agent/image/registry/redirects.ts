// The rules for following a redirect, or another URL in a response, from a registry or a token server.

import { RegistryError } from "./registry-error.ts";
import type { HttpResponse } from "./response.ts";
import type { HttpRequest } from "./transport.ts";

export const REDIRECTS_MAX = 10;

/** Only redirects that preserve the method are followed. */
export function isRedirect({ status }: HttpResponse, method: HttpRequest["method"]): boolean {
  return [307, 308, ...(method === "GET" || method === "HEAD" ? [301, 302, 303] : [])].includes(status);
}

/** Resolves a URL from a response. Throws RegistryError. */
export function locationOf(location: string | undefined, { url }: HttpResponse): URL {
  const found = location === undefined ? null : URL.parse(location, url.href);
  if (found === null || !/^https?:$/.test(found.protocol)) {
    const message = `${url.host} responded without a valid location`;
    throw new RegistryError(message, { status: 0, code: "LOCATION", isTransient: false });
  }
  // Behind a TLS-terminating proxy, registries return http URLs for themselves.
  return url.protocol === "https:" && found.protocol === "http:" && found.hostname === url.hostname
    ? new URL(found.href.replace(/^http:\/\/[^/]*/, url.origin))
    : found;
}

export function tooManyRedirects({ host }: URL): RegistryError {
  return new RegistryError(`too many redirects from ${host}`, { status: 0, code: "REDIRECTS", isTransient: false });
}
