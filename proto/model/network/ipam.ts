// Validates the subnets, IP ranges, gateways and MTUs of cluster and local networks.

import { invalid } from "../../base/errors.ts";
import {
  type IpRange,
  covers,
  networkOf,
  overlaps,
  parseAddress,
  parseCidr,
  printAddress,
  printCidr,
  toIpRange,
} from "../../base/ip.ts";
import type { IpamConfig, NetworkSpec } from "../../gen/specs.ts";

const SUBNETS_MAX = 65_536;
const MTU = { min: 576, max: 65_535 } as const;
const MTU_MIN_IPV6 = 1_280;

/** Allowed prefix lengths. A smaller subnet has no room for a gateway, a service and a task. */
export const PREFIX = { 32: { min: 8, max: 29 }, 128: { min: 32, max: 125 } } as const;

/** The default IPv6 pool of local networks. It is reserved, but a local network may request a part of it. */
export const LOCAL_POOL_V6 = "fd00:254:100::/48";

const RESERVED_SUBNETS: readonly (readonly [subnet: string, what: string])[] = [
  ["0.0.0.0/8", "unspecified addresses"],
  ["127.0.0.0/8", "loopback addresses"],
  ["169.254.0.0/16", "link-local addresses, which nodes use internally"],
  ["224.0.0.0/3", "multicast and reserved addresses"],
  ["::/8", "reserved addresses"],
  ["fd00:254::/32", "addresses that nodes use internally"],
  ["fe80::/10", "link-local addresses"],
  ["ff00::/8", "multicast addresses"],
];

export interface IpamProblem {
  readonly field: "subnet" | "ip_range" | "gateway";
  readonly value: string;
  readonly expected: string;
}

interface SubnetRules extends Pick<NetworkSpec, "ipv6"> {
  /** A local network has no service address, so it can be half as large. */
  readonly isLocal?: true;
}

/** Returns the first invalid field, if any. */
export function ipamProblem(config: IpamConfig, rules: SubnetRules): IpamProblem | undefined {
  const subnet = parseCidr(config.subnet);
  if (subnet === undefined)
    return {
      field: "subnet",
      value: config.subnet,
      expected: "it must be a subnet in CIDR form, such as 10.20.0.0/16",
    };
  const faults: readonly IpamProblem[] = [
    { field: "subnet", value: config.subnet, expected: subnetProblem(subnet, rules) },
    { field: "ip_range", value: config.ipRange, expected: rangeProblem(config.ipRange, subnet) },
    { field: "gateway", value: config.gateway, expected: gatewayProblem(config.gateway, subnet) },
  ];
  return faults.find(({ expected, value }) => value !== "" && expected !== "");
}

export function mtuProblem(value: string, { ipv6 }: Pick<NetworkSpec, "ipv6">): string | undefined {
  const min = ipv6 ? MTU_MIN_IPV6 : MTU.min;
  if (/^\d{1,5}$/.test(value) && Number(value) >= min && Number(value) <= MTU.max) return undefined;
  return `it must be an integer from ${min} to ${MTU.max}${ipv6 ? `, because IPv6 requires at least ${min}` : ""}`;
}

/** Whether the address is a usable host address in the subnet. */
export function isHostAddress(of: { readonly subnet: string; readonly address: string }): boolean {
  const subnet = parseCidr(of.subnet);
  return subnet !== undefined && gatewayProblem(of.address, subnet) === "";
}

/** A network uses only the first subnet of each address family. */
export function usedSubnets(ipam: readonly IpamConfig[]): readonly IpamConfig[] {
  const isIpv6 = ({ subnet }: IpamConfig): boolean => subnet.includes(":");
  return ipam.filter((config) => ipam.find((each) => isIpv6(each) === isIpv6(config)) === config);
}

/** For a cluster network, which does not store auxiliary addresses. Throws InvalidArgument if it could assign one. */
export function checkAuxiliaryUnassigned(
  { ipam }: Pick<NetworkSpec, "ipam">,
  auxiliary: Readonly<Record<string, string>>,
): void {
  for (const address of Object.values(auxiliary))
    if (
      usedSubnets(ipam)
        .map(withIpamDefaults)
        .some(({ gateway, ipRange }) => address !== gateway && isInRange(address, ipRange))
    )
      throw invalid(
        `a swarm-scoped network cannot reserve auxiliary address ${address}, and could give it to a container: exclude it with --ip-range`,
      );
}

function isInRange(text: string, cidr: string): boolean {
  const [address, range] = [parseCidr(`${text}/${text.includes(":") ? 128 : 32}`), parseCidr(cidr)];
  return address !== undefined && range !== undefined && covers(range, address);
}

/** Fills in the default IP range and gateway. */
export function withIpamDefaults({ subnet, ipRange, gateway }: IpamConfig): IpamConfig {
  const range = parseCidr(subnet);
  const first = range === undefined ? "" : printAddress({ ...range, address: networkOf(range).address + 1n });
  return { subnet, ipRange: ipRange || subnet, gateway: gateway || first };
}

/** Splits the range into subnets with this prefix length, up to a limit. */
export function* splitSubnet(range: IpRange, prefix: number): Generator<IpRange, void, undefined> {
  const { address, bits } = networkOf(range);
  const count = Math.min(SUBNETS_MAX, 2 ** (prefix - range.prefix));
  for (let index = 0; index < count; index += 1)
    yield { bits, prefix, address: address + (BigInt(index) << BigInt(bits - prefix)) };
}

function subnetProblem(subnet: IpRange, { ipv6, isLocal }: SubnetRules): string {
  const network = networkOf(subnet);
  if (network.address !== subnet.address) return `host bits are set: it should be ${printCidr(network)}`;
  const { min } = PREFIX[subnet.bits];
  const max = PREFIX[subnet.bits].max + (isLocal === true ? 1 : 0);
  if (subnet.prefix < min || subnet.prefix > max) return `its prefix must be from /${min} to /${max}`;
  if (subnet.bits === 128 && !ipv6 && isLocal !== true)
    return "it is an IPv6 subnet, but IPv6 is not enabled on the network: set ipv6 (--ipv6)";
  if (isLocal === true && covers(toIpRange(LOCAL_POOL_V6), subnet)) return "";
  for (const [text, what] of RESERVED_SUBNETS) {
    const reserved = parseCidr(text);
    if (reserved !== undefined && overlaps(reserved, subnet)) return `it overlaps ${what} (${text})`;
  }
  return "";
}

function rangeProblem(text: string, subnet: IpRange): string {
  const range = parseCidr(text);
  if (range !== undefined && networkOf(range).address === range.address && covers(subnet, range)) return "";
  return `it must be a range within subnet ${printCidr(subnet)}, in CIDR form`;
}

function gatewayProblem(text: string, subnet: IpRange): string {
  const gateway = parseAddress(text);
  if (gateway === undefined || !covers(subnet, gateway)) return `it must be an address in subnet ${printCidr(subnet)}`;
  const last = subnet.address + (1n << BigInt(subnet.bits - subnet.prefix)) - 1n;
  if (gateway.address !== subnet.address && (subnet.bits === 128 || gateway.address !== last)) return "";
  return `it must not be the first or the last address of subnet ${printCidr(subnet)}`;
}
