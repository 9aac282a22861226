// Reads a container's networks, ports and DNS settings from Docker's JSON. Network names are not resolved.

import { invalid } from "../../../../proto/base/errors.ts";
import { parseAddress } from "../../../../proto/base/ip.ts";
import { type NetworkPlace, PublishedPort } from "../../../../proto/gen/containers.ts";
import { type ContainerSpec, PortConfig_Protocol, PortConfig_PublishMode } from "../../../../proto/gen/specs.ts";
import { parsePortRange } from "../../../../proto/parse/port-range.ts";
import type { Fields } from "../fields.ts";
import { macOf } from "../mac.ts";

/** In ExtraHosts, stands for the host's address as seen from containers. */
export const HOST_GATEWAY = "host-gateway";

const PROTOCOLS = new Map([
  ["tcp", PortConfig_Protocol.TCP],
  ["udp", PortConfig_Protocol.UDP],
  ["sctp", PortConfig_Protocol.SCTP],
]);

/** Reads one entry of EndpointsConfig. */
export function readAttachment(network: string, given: Fields): NetworkPlace {
  const ipam = given.object("IPAMConfig");
  if (ipam.strings("LinkLocalIPs").length > 0)
    throw ipam.invalid("LinkLocalIPs", "link-local addresses are not supported");
  return {
    network,
    aliases: given.strings("Aliases"),
    links: given.strings("Links").map(linkOf),
    address: ipam.string("IPv4Address"),
    addressV6: ipam.string("IPv6Address"),
    // An endpoint copied from `inspect` must not keep its default MAC address: the next owner of its IP address gets it.
    mac: given.string("MacAddress") === macOf([given.string("IPAddress")]) ? "" : given.string("MacAddress"),
    driverOptions: given.stringMap("DriverOpts"),
    gatewayPriority: given.integer("GwPriority", { min: -(2 ** 31), max: 2 ** 31 - 1 }),
  };
}

/** Normalizes a link to NAME:ALIAS: "/db:/web/alias" becomes "db:alias", and "db" becomes "db:db". */
export function linkOf(text: string): string {
  const [name = "", alias = name] = text.split(":").map((part) => part.slice(part.lastIndexOf("/") + 1));
  return `${name}:${alias}`;
}

export function readPorts(host: Fields): PublishedPort[] {
  const bindings = host.object("PortBindings");
  return Object.keys(bindings.json).flatMap((key) =>
    bindings.objects(key).map((binding) => {
      const hostIp = binding.string("HostIp");
      if (hostIp !== "" && parseAddress(hostIp) === undefined)
        throw binding.invalid("HostIp", `"${hostIp}" is not an IP address`);
      const text = binding.string("HostPort");
      const range = parsePortRange(text || "0");
      if (range === undefined) throw binding.invalid("HostPort", `invalid port specification: "${text}"`);
      const { first, last } = range;
      return { ...publishedAt(key, first), hostIp, lastPort: last > first ? last : undefined };
    }),
  );
}

/** `key` is "80/tcp" or "80". If `publishedPort` is 0, the host picks a port. */
export function publishedAt(key: string, publishedPort: number): PublishedPort {
  const [, number, name = "tcp"] = /^(\d+)(?:\/(\w+))?$/.exec(key.toLowerCase()) ?? [];
  const [targetPort, protocol] = [Number(number), PROTOCOLS.get(name)];
  if (protocol === undefined || !(targetPort >= 1 && targetPort <= 65_535))
    throw invalid(`invalid port "${key}": it must be 1 to 65535 with /tcp, /udp or /sctp`);
  return PublishedPort.create({
    port: { protocol, targetPort, publishedPort, publishMode: PortConfig_PublishMode.HOST },
  });
}

/**
 * Expands ranges and removes duplicates, giving ports such as "80/tcp". Exposed ports are informational, so invalid
 * ones are dropped.
 */
export function exposedPorts(keys: readonly string[]): string[] {
  const ports = new Set<string>();
  let left = 3 * 65_535;
  for (const key of keys) {
    const [, first, last = first, name = "tcp"] = /^([1-9]\d*)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/i.exec(key) ?? [];
    for (let port = Number(first); port <= Math.min(Number(last), 65_535) && left-- > 0; port++)
      ports.add(`${port}/${name.toLowerCase()}`);
  }
  return [...ports];
}

export function readNames(body: Fields): Partial<ContainerSpec> {
  const host = body.object("HostConfig");
  const checked = (key: string, wanted: string, isGood: (text: string) => boolean): string[] => {
    const bad = host.strings(key).find((text) => !isGood(text));
    if (bad !== undefined) throw host.invalid(key, `${JSON.stringify(bad)} is not ${wanted}`);
    return host.strings(key);
  };
  return {
    hostname: readHostName(body, "Hostname"),
    hosts: host.strings("ExtraHosts").map((text) => {
      const [, name = "", address = ""] = /^([^:=\r\n]+)[:=]\[?([^\]]+)\]?$/.exec(text) ?? [];
      if (address === HOST_GATEWAY || parseAddress(address) !== undefined) return `${address} ${name}`;
      throw host.invalid("ExtraHosts", `${JSON.stringify(text)} is not NAME:ADDRESS`);
    }),
    dnsServers: checked("Dns", "an address", (text) => parseAddress(text) !== undefined),
    dnsSearch: checked("DnsSearch", "a domain", (text) => /^\S+$/.test(text)),
    dnsOptions: checked("DnsOptions", "an option", (text) => /^.+$/.test(text)),
  };
}

export function readHostName(body: Fields, key: "Hostname" | "Domainname"): string {
  if (/^[!-~]{0,64}$/.test(body.string(key))) return body.string(key);
  throw body.invalid(key, "it must be at most 64 ASCII characters, without spaces");
}
