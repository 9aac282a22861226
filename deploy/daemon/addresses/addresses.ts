// Parses and validates a node's addresses.

import { isIP, isIPv6 } from "node:net";
import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { type HostAddress, candidatesOf } from "./address-choice.ts";

/** host:port, with brackets around an IPv6 host. */
export function joinHostPort(part: { readonly host: string; readonly port: number }): string {
  return isIPv6(part.host) ? `[${part.host}]:${part.port}` : `${part.host}:${part.port}`;
}

/** Returns the address at which this host can reach its own listener, whatever its IP addresses are. */
export function localListenerAddr(listenAddr: string): string {
  const { host, port } = splitHostPort(listenAddr, { flag: "--listen-addr" });
  const isAny = host === "" || host === "0.0.0.0";
  return joinHostPort({ host: isAny ? "127.0.0.1" : host === "::" ? "::1" : host, port });
}

/** Splits "10.0.0.1", "10.0.0.1:2377", "[::1]:2377", "eth0:2377" or "host". Throws InvalidArgument for a bad port. */
export function splitHostPort(text: string, options: { readonly flag: string }): { host: string; port: number } {
  const match = isIPv6(text) ? [text, text, undefined] : /^(?:\[([^\]]+)\]|([^:]*))(?::(\d+))?$/.exec(text);
  if (match === null) {
    throw invalid(`invalid ${options.flag} "${text}": it must be ADDRESS, ADDRESS:PORT or INTERFACE[:PORT]`);
  }
  const host = match[1] ?? match[2] ?? "";
  const portText = match[3];
  const port = portText === undefined ? DEFAULTS.clusterPort : Number(portText);
  if (port > 65_535) throw invalid(`invalid ${options.flag} "${text}": port ${port} is over 65535`);
  return { host, port };
}

/** Normalizes a manager address given by the user. Throws InvalidArgument. */
export function managerAddr(text: string): string {
  const { host, port } = splitHostPort(text, { flag: "manager address" });
  if (host !== "" && port > 0) return joinHostPort({ host, port });
  throw invalid(`invalid manager address "${text}": it must be HOST or HOST:PORT`);
}

/**
 * Returns the host:port at which other nodes reach this one. `wanted` is an address or interface name with an optional
 * port. If it is empty, the host's only address is used, and FailedPrecondition is thrown if there are several or none.
 */
export function chooseAdvertiseAddr(options: {
  readonly wanted: string;
  readonly listenPort: number;
  readonly addresses: readonly HostAddress[];
}): string {
  const { wanted, listenPort, addresses } = options;
  if (wanted !== "") {
    const { host, port } = splitHostPort(wanted, { flag: "--advertise-addr" });
    const usedPort = /:\d+$/.test(wanted) && !isIPv6(wanted) ? port : listenPort;
    if (host === "0.0.0.0" || host === "::") {
      throw invalid("advertise address must be a non-zero IP address or network interface (with optional port number)");
    }
    return joinHostPort({ host: addressOf(host, { flag: "--advertise-addr", addresses }), port: usedPort });
  }
  const [only, ...others] = candidatesOf(addresses);
  if (only === undefined) {
    throw preconditionError(
      "could not find an address to advertise: this host has only loopback addresses; add one, or specify --advertise-addr",
    );
  }
  if (others.length > 0) {
    throw preconditionError(
      `could not choose an IP address to advertise since this system has multiple addresses on different interfaces (${describeAddresses([only, ...others])}): specify one with --advertise-addr`,
    );
  }
  return joinHostPort({ host: only.address, port: listenPort });
}

/**
 * Returns the IP address for overlay traffic. `wanted` is a local address or interface name, or empty to use the
 * advertised address. Throws InvalidArgument for an address that this host does not have.
 */
export function chooseDataPathAddr(options: {
  readonly wanted: string;
  readonly addresses: readonly HostAddress[];
}): string {
  const { wanted, addresses } = options;
  if (wanted === "") return "";
  const flag = "--data-path-addr";
  const address = addressOf(wanted, { flag, addresses });
  if (addresses.every((each) => each.address !== address))
    throw invalid(`${flag} "${wanted}" is not an address of this host, which has ${describeAddresses(addresses)}`);
  return address;
}

/** Returns `host` if it is an IP address, or else the address of the interface with that name. */
function addressOf(
  host: string,
  { flag, addresses }: { readonly flag: string; readonly addresses: readonly HostAddress[] },
): string {
  if (isIP(host) !== 0) return host;
  const own = addresses.filter((each) => each.interfaceName === host);
  const [only, ...others] = own
    .filter((each) => !isIPv6(each.address))
    .concat(own.filter((each) => isIPv6(each.address)));
  if (only === undefined) {
    throw invalid(
      `${flag} "${host}" is neither an IP address nor an interface with one; this host has ${describeAddresses(addresses)}`,
    );
  }
  if (others.some((each) => isIPv6(each.address) === isIPv6(only.address))) {
    throw preconditionError(
      `interface ${host} has several addresses (${describeAddresses(own)}): specify one with ${flag}`,
    );
  }
  return only.address;
}

export function describeAddresses(addresses: readonly HostAddress[]): string {
  if (addresses.length === 0) return "no addresses";
  return addresses.map((each) => `${each.address} on ${each.interfaceName}`).join(", ");
}
