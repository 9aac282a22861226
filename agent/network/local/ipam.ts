// Allocates subnets to new local networks and addresses to their containers. Pure.

import { SwarmError, exhausted } from "../../../proto/base/errors.ts";
import { type IpRange, covers, overlaps, printAddress, printCidr, toIpRange } from "../../../proto/base/ip.ts";
import { type AddressPool, IpamConfig, type NetworkSpec } from "../../../proto/gen/specs.ts";
import { LOCAL_POOL_V6, withIpamDefaults, isHostAddress, splitSubnet } from "../../../proto/model/network/ipam.ts";
import { printPools } from "../../../proto/model/network/pools.ts";

/**
 * Docker's default ranges, because Compose files often trust them as the source of a proxy or client. The subnets are
 * smaller than Docker's, because a bridge has at most 1,023 ports.
 */
const DEFAULT_POOLS: Readonly<Record<32 | 128, readonly AddressPool[]>> = {
  32: ["172.18.0.0/15", "172.20.0.0/14", "172.24.0.0/13", "192.168.0.0/16"].map((base) => ({ base, size: 20 })),
  128: [{ base: LOCAL_POOL_V6, size: 64 }],
};

export interface UsedSubnet {
  /** In CIDR notation. */
  readonly subnet: string;
  /** The owner, for messages: "network web". */
  readonly by: string;
  /** A broad route to remote networks, as VPNs install. A user may still request a subnet inside it. */
  readonly isWide: boolean;
}

/** Throws PermissionDenied for a subnet that is in use, as Docker does, and ResourceExhausted if none is free. */
export function allocateSubnets(
  spec: NetworkSpec,
  used: readonly UsedSubnet[],
  configured: readonly AddressPool[] = [],
): readonly IpamConfig[] {
  const others = used.map((each) => ({ ...each, range: toIpRange(each.subnet) }));
  return (spec.ipv6 ? ([32, 128] as const) : ([32] as const)).map((bits) => {
    const requested = spec.ipam.find(({ subnet }) => toIpRange(subnet).bits === bits);
    if (requested === undefined)
      return withIpamDefaults(IpamConfig.create({ subnet: freeSubnet(poolsOf(bits, configured), others) }));
    const own = toIpRange(requested.subnet);
    const other = others.find(({ isWide, range }) => (isWide ? covers(own, range) : overlaps(own, range)));
    if (other === undefined)
      return withIpamDefaults({ ...requested, gateway: requested.gateway && canonical(requested.gateway) });
    throw new SwarmError(
      "PermissionDenied",
      `invalid pool request: Pool overlaps with other one on this address space: ${requested.subnet} overlaps with ${other.subnet} of ${other.by}`,
    );
  });
}

function poolsOf(bits: 32 | 128, configured: readonly AddressPool[]): readonly AddressPool[] {
  const own = configured.filter(({ base }) => toIpRange(base).bits === bits);
  return own.length > 0 ? own : DEFAULT_POOLS[bits];
}

function freeSubnet(pools: readonly AddressPool[], others: readonly { readonly range: IpRange }[]): string {
  for (const { base, size } of pools)
    for (const part of splitSubnet(toIpRange(base), size))
      if (!others.some(({ range }) => overlaps(range, part))) return printCidr(part);
  throw exhausted(
    `all predefined address pools have been fully subnetted: networks or host routes use all ${printPools(pools)}; ` +
      "remove networks with `network prune`, specify --subnet, or set other pools with `tsswarmd --default-address-pool`",
  );
}

export interface AddressRequest {
  /** The network's name. */
  readonly network: string;
  /** The requested address without a prefix length, or empty for any. */
  readonly requested: string;
  /** The owner of each assigned address. */
  readonly taken: ReadonlyMap<string, string>;
}

/** Returns the lowest free address (CIDR), as Docker does, so a restarted container usually keeps its address. */
export function chooseAddress(
  { gateway, ipRange, subnet }: IpamConfig,
  { requested, network, taken }: AddressRequest,
): string {
  const { bits, prefix } = toIpRange(subnet);
  const holderOf = (address: string): string | undefined => (address === gateway ? "the gateway" : taken.get(address));
  if (requested !== "") {
    const holder = holderOf(canonical(requested));
    if (holder === undefined) return `${canonical(requested)}/${prefix}`;
    throw new SwarmError(
      "PermissionDenied",
      `Address already in use: ${holder} has ${requested} on network ${network}`,
    );
  }
  for (const each of splitSubnet(toIpRange(ipRange), bits)) {
    const address = printAddress(each);
    if (holderOf(address) === undefined && isHostAddress({ subnet, address })) return `${address}/${prefix}`;
  }
  throw exhausted(
    `no available IPv${bits === 32 ? 4 : 6} addresses on this network's address pools: ${network} (${ipRange})`,
  );
}

export function canonical(address: string): string {
  return printAddress(toIpRange(address));
}
