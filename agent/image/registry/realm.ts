// Validates the token server that a registry names. A hostile registry could otherwise collect passwords, or make this
// node call an address that only it can reach and forward the response.

import { bareHost, isInCidr, isLoopback } from "./proxy.ts";
import { RegistryError } from "./registry-error.ts";

/**
 * Accepts the registry's own origin, or any https URL that is not another loopback or link-local address. Throws
 * RegistryError.
 */
export function checkRealm(realm: string, registry: URL): URL {
  const refused = (why: string): RegistryError =>
    new RegistryError(`invalid token server ${JSON.stringify(realm.slice(0, 200))} for ${registry.host}: ${why}`, {
      status: 0,
      code: "REALM",
      isTransient: false,
    });
  if (!URL.canParse(realm)) throw refused("not a URL");
  const url = new URL(realm);
  if (url.origin === registry.origin) return url;
  if (url.protocol !== "https:") throw refused("credentials are not sent to it without TLS");
  const [host, own] = [bareHost(url.hostname), bareHost(registry.hostname)];
  const isNear = isHere(host) || isLinkLocal(host);
  if (isNear && host !== own && !(isHere(host) && isHere(own))) throw refused("it is a loopback or link-local address");
  return url;
}

function isHere(host: string): boolean {
  return host === "localhost" || isLoopback(host);
}

function isLinkLocal(address: string): boolean {
  return isInCidr(address, "169.254.0.0/16") || isInCidr(address, "fe80::/10") || isInCidr(address, "0.0.0.0/8");
}
