// Selects the proxy for a server from HTTPS_PROXY, HTTP_PROXY and NO_PROXY, or their lowercase forms. Follows the rules
// of Go programs such as Docker. Node's `proxyEnv` and proxy-from-env both fail our test of NO_PROXY, because they ignore
// CIDR entries and do not exempt loopback addresses, so this is written by hand.

import { BlockList, isIP } from "node:net";
import { preconditionError } from "../../../proto/base/errors.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the proxy's URL, or undefined for a direct connection. Throws FailedPrecondition if the proxy URL is invalid.
 */
export function proxyFor(url: URL, environment: Environment): string | undefined {
  const given = (name: string): string => environment[name] || environment[name.toLowerCase()] || "";
  const variable = url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const proxy = given(variable);
  if (proxy === "" || isExcepted(url, given("NO_PROXY"))) return undefined;
  const full = proxy.includes("://") ? proxy : `http://${proxy}`;
  if (!URL.canParse(full) || !/^(?:https?|socks5h?):/.test(full)) {
    throw preconditionError(
      `invalid ${variable} in tsswarmd's environment: expected the URL of an HTTP or SOCKS5 proxy`,
    );
  }
  return full;
}

function isExcepted(url: URL, noProxy: string): boolean {
  const host = bareHost(url.hostname);
  const port = url.port || (url.protocol === "https:" ? "443" : "80");
  if (host === "localhost" || isLoopback(host)) return true;
  return noProxy
    .split(",")
    .map((entry) => entry.trim().toLowerCase())
    .some((entry) => entry !== "" && (entry === "*" || matches(entry, host, port)));
}

function matches(entry: string, host: string, port: string): boolean {
  if (entry.includes("/")) return isInCidr(host, entry);
  const [, name = "", wantedPort] = /^(.*?|\[.*\])(?::(\d+))?$/.exec(entry) ?? [];
  const isAddress = isIP(bareHost(entry)) !== 0;
  if (!isAddress && wantedPort !== undefined && wantedPort !== port) return false;
  const wanted = isAddress ? bareHost(entry) : bareHost(name);
  // ".corp" and "*.corp" match only subdomains. "corp" also matches itself.
  const suffix = wanted.replace(/^\*?\./, "");
  return wanted === suffix ? host === wanted || host.endsWith(`.${wanted}`) : host.endsWith(`.${suffix}`);
}

/** Whether an address is in a CIDR range such as "10.0.0.0/8". Host names never match. */
export function isInCidr(host: string, block: string): boolean {
  const [network = "", bits = ""] = block.split("/");
  const kinds = { 0: undefined, 4: "ipv4", 6: "ipv6" } as const;
  const kind = kinds[isIP(network) as 0 | 4 | 6];
  const own = kinds[isIP(host) as 0 | 4 | 6];
  if (
    kind === undefined ||
    own === undefined ||
    !/^\d{1,3}$/.test(bits) ||
    Number(bits) > (kind === "ipv4" ? 32 : 128)
  ) {
    return false;
  }
  const list = new BlockList();
  list.addSubnet(network, Number(bits), kind);
  return list.check(host, own);
}

export function isLoopback(host: string): boolean {
  return isInCidr(host, "127.0.0.0/8") || isInCidr(host, "::1/128");
}

/** Removes the brackets that an IPv6 address has in a URL. */
export function bareHost(hostname: string): string {
  return hostname.replace(/^\[(.*)\]$/, "$1").toLowerCase();
}
