// Validates the token server that a registry names. A hostile registry could otherwise collect passwords, or make this
// node call an address that only it can reach and forward the response.

import { bareHost, isInCidr, isLoopback } from "./proxy.ts";
import { RegistryError } from "./registry-error.ts";

export interface RealmContext {
  /** The registry that needs the token. */
  readonly registry: URL;
  readonly hasCredentials: boolean;
  /** Whether the operator has listed a server as an insecure registry. */
  readonly isListed: (server: URL) => Promise<boolean>;
}

/**
 * Returns the URL to request. Accepts the registry's own origin, any loopback server for a loopback registry, and any
 * https URL that is not another loopback or link-local address. Another plain HTTP server must be listed as insecure,
 * unless it is on the registry's host and gets no credentials. Throws RegistryError.
 */
export async function checkRealm(realm: string, { registry, hasCredentials, isListed }: RealmContext): Promise<URL> {
  // Omit the query, which names the account after a redirect.
  const name = JSON.stringify(realm.split("?", 1).join("").slice(0, 200));
  const invalid = (why: string): RegistryError =>
    new RegistryError(`invalid token server ${name} for ${registry.host}: ${why}`, {
      status: 0,
      code: "REALM",
      isTransient: false,
    });
  if (!URL.canParse(realm) || !/^https?:$/.test(new URL(realm).protocol)) throw invalid("not an HTTP URL");
  const url = withRegistryTls(new URL(realm), { registry });
  if (url.origin === registry.origin) return url;
  const [host, own] = [bareHost(url.hostname), bareHost(registry.hostname)];
  if (isHere(host) && isHere(own)) return url;
  if ((isHere(host) || isLinkLocal(host)) && host !== own) throw invalid("it is a loopback or link-local address");
  if (url.protocol === "https:" || (host === own && !hasCredentials) || (await isListed(url))) return url;
  const why = hasCredentials ? "credentials are not sent to it without TLS" : "it has no TLS";
  throw invalid(`${why}. To allow that, start tsswarmd with --insecure-registry ${url.host}`);
}

/** Behind a TLS-terminating proxy, a registry such as Artifactory names itself with http. */
function withRegistryTls(url: URL, { registry }: Pick<RealmContext, "registry">): URL {
  const secure = new URL(url.href.replace(/^http:/, "https:"));
  return secure.origin === registry.origin ? secure : url;
}

function isHere(host: string): boolean {
  return host === "localhost" || isLoopback(host);
}

function isLinkLocal(address: string): boolean {
  return isInCidr(address, "169.254.0.0/16") || isInCidr(address, "fe80::/10") || isInCidr(address, "0.0.0.0/8");
}
