// Chooses the address to advertise if the user gave none, and explains the choice. Pure.

import { isIPv6 } from "node:net";
import { isInRange, toIpRange } from "../../../proto/base/ip.ts";

export interface HostAddress {
  readonly interfaceName: string;
  readonly address: string;
}

/** What decides between several addresses, in order of precedence. */
export interface AddressClues {
  /** The host part of --listen-addr. */
  readonly listenHost: string;
  /** The source address of packets to the manager that is being joined. */
  readonly toManager: string | undefined;
  readonly defaultInterface: string | undefined;
}

export interface AddressChoice extends HostAddress {
  /** One or two lines for the user. */
  readonly note: string;
}

/** The bridges of tsswarm, Docker and other container or VM managers, which other hosts cannot reach. */
const LOCAL_INTERFACE =
  /^(tsnet[0-9a-f]+|docker_gwbridge|br-[0-9a-f]{12}|(docker|podman|cni-podman|cni|virbr|lxcbr|lxdbr|incusbr)\d+)$/;
const PRIVATE = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"].map(toIpRange);

export function withoutLocalBridges(addresses: readonly HostAddress[]): readonly HostAddress[] {
  return addresses.filter(({ interfaceName }) => !LOCAL_INTERFACE.test(interfaceName));
}

/** Returns the addresses to choose from, all of one family. IPv4 is preferred, and local bridges are a last resort. */
export function candidatesOf(addresses: readonly HostAddress[]): readonly HostAddress[] {
  const external = withoutLocalBridges(addresses);
  const usable = external.length > 0 ? external : addresses;
  const v4 = usable.filter(({ address }) => !isIPv6(address));
  return v4.length > 0 ? v4 : usable;
}

/** Chooses among several candidates. Returns undefined if no clue points to one. */
export function chooseAmong(candidates: readonly HostAddress[], clues: AddressClues): AddressChoice | undefined {
  const chosen = ({ address, interfaceName }: HostAddress, why: string): AddressChoice => ({
    address,
    interfaceName,
    note: `Advertising ${address} on ${interfaceName}, ${why}`,
  });
  const listening = candidates.find(({ address }) => address === clues.listenHost);
  if (listening !== undefined) return chosen(listening, "which is the listen address.");
  const routed = candidates.find(({ address }) => address === clues.toManager);
  if (routed !== undefined) return chosen(routed, "which routes to the manager.");
  const [primary, ...secondary] = candidates.filter(({ interfaceName }) => interfaceName === clues.defaultInterface);
  // An interface lists its primary IPv4 address first, but its first IPv6 address may be a temporary one.
  if (primary === undefined || (isIPv6(primary.address) && secondary.length > 0)) return undefined;
  const other = candidates.find(
    ({ address, interfaceName }) =>
      interfaceName !== primary.interfaceName && PRIVATE.some((range) => isInRange(address, range)),
  );
  const hint =
    other === undefined
      ? ""
      : `\nThis host also has the private address ${other.address} on ${other.interfaceName}. To use that network for the cluster, run 'tsswarm swarm leave --force' and repeat the command with --advertise-addr ${other.address}.`;
  return chosen(primary, `which has the default route.${hint}`);
}
