// Generates a container's /etc/hosts, /etc/resolv.conf and /etc/hostname. It is pure: prepare.ts does the I/O.

import { isIP } from "node:net";
import { stripPrefixLength } from "../../proto/base/ip.ts";

export interface EtcFilesRequest {
  readonly hostname: string;
  readonly domainName?: string;
  /** The container's addresses, with or without a prefix length. */
  readonly addresses: readonly string[];
  /** Entries of the form "IP NAME [NAME...]". */
  readonly hosts: readonly string[];
  readonly dnsServers: readonly string[];
  readonly dnsSearch: readonly string[];
  readonly dnsOptions: readonly string[];
  /** The container's embedded DNS server, if it has one, which forwards to `dnsServers`. */
  readonly nameServer: string | undefined;
  /** The host's resolv.conf, which supplies defaults for the lists above. */
  readonly hostResolvConf: string;
  /** The host's hosts file. Set only for a container on the host network. */
  readonly hostHostsFile?: string;
}

export interface EtcFiles {
  readonly hosts: string;
  readonly resolvConf: string;
  readonly hostname: string;
}

/** Used if the host lists no server that a container can reach. The same as Docker's. */
const FALLBACK_SERVERS: readonly string[] = ["8.8.8.8", "8.8.4.4"];
/** The C library ignores further servers. */
const SERVERS_MAX = 3;

export function etcFiles(request: EtcFilesRequest): EtcFiles {
  return { hosts: hostsFile(request), resolvConf: resolvConf(request), hostname: `${request.hostname}\n` };
}

function hostsFile({ hostname, domainName = "", addresses, hosts, hostHostsFile }: EtcFilesRequest): string {
  const requested = hosts.map((line) => line.trim().replace(/\s+/, "\t"));
  // The host's file already names the host's addresses.
  if (hostHostsFile !== undefined) return [hostHostsFile.trimEnd(), ...requested, ""].join("\n");
  const [short = hostname] = hostname.split(".");
  const full = domainName === "" ? hostname : `${hostname}.${domainName}`;
  const names = short === full ? full : `${full} ${short}`;
  return [
    "127.0.0.1\tlocalhost",
    "::1\tlocalhost ip6-localhost ip6-loopback",
    "fe00::\tip6-localnet",
    "ff00::\tip6-mcastprefix",
    "ff02::1\tip6-allnodes",
    "ff02::2\tip6-allrouters",
    ...requested,
    ...addresses.map((address) => `${stripPrefixLength(address)}\t${names}`),
    "",
  ].join("\n");
}

function resolvConf(request: EtcFilesRequest): string {
  const { dnsServers, dnsSearch, dnsOptions, hostResolvConf } = request;
  const isHost = request.hostHostsFile !== undefined;
  if (isHost && hostResolvConf !== "" && dnsServers.length + dnsSearch.length + dnsOptions.length === 0)
    return hostResolvConf;
  const machine = parseResolvConf(hostResolvConf);
  const reachable = isHost ? machine.servers : machine.servers.filter(isReachable);
  const requested = dnsServers.length > 0 ? dnsServers : reachable;
  const servers = request.nameServer === undefined ? requested : [request.nameServer];
  const search = dnsSearch.length > 0 ? dnsSearch.filter((name) => name !== ".") : machine.search;
  const given = dnsOptions.length > 0 ? dnsOptions : machine.options;
  const options = request.nameServer === undefined ? given : withoutDots(given);
  return [
    ...(servers.length > 0 ? servers : FALLBACK_SERVERS).slice(0, SERVERS_MAX).map((server) => `nameserver ${server}`),
    ...(search.length > 0 ? [`search ${search.join(" ")}`] : []),
    ...(options.length > 0 ? [`options ${options.join(" ")}`] : []),
    "",
  ].join("\n");
}

/** Service names have no dots, and must be tried before search domains are appended. */
function withoutDots(options: readonly string[]): readonly string[] {
  return options.some((option) => option.startsWith("ndots:")) ? options : [...options, "ndots:0"];
}

export interface ResolvConf {
  readonly servers: readonly string[];
  readonly search: readonly string[];
  readonly options: readonly string[];
}

/** Parses resolv.conf(5). Name servers accumulate, and the last search line wins. */
export function parseResolvConf(text: string): ResolvConf {
  const servers: string[] = [];
  const options: string[] = [];
  let search: readonly string[] = [];
  for (const line of text.split("\n")) {
    const [key, ...values] = line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/);
    if (key === "nameserver" && values[0] !== undefined) servers.push(values[0]);
    else if (key === "search" || key === "domain") search = values.filter((name) => name !== ".");
    else if (key === "options") options.push(...values);
  }
  return { servers, search, options };
}

/** The host's loopback addresses and link-local zones are not reachable from a container's network namespace. */
export function isReachable(server: string): boolean {
  return isIP(server) !== 0 && !server.startsWith("127.") && server !== "::1" && !server.includes("%");
}
