// Which subnets, gateways and identifier a new network gets: from the cluster's pools where nobody names them, beside what other
// networks and the nodes themselves have.

import { SwarmError } from "../../proto/base/errors.ts";
import { type IpRange, networkOf, overlaps, parseCidr, printCidr } from "../../proto/base/ip.ts";
import type { AddressPool, IpamConfig, NetworkSpec } from "../../proto/gen/specs.ts";
import type { Network } from "../../proto/gen/objects.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import { complete, partsOf } from "../../proto/model/ipam.ts";
import type { WholeNetwork, WholeNode } from "../../proto/model/objects.ts";
import { MACVLAN_DRIVER } from "../../proto/model/network-driver.ts";
import { holdOf } from "../../proto/model/restore.ts";
import type { ReadTx } from "../store/tx.ts";

/**
 * Docker Swarm counts from 4,096 on, and the kernel has one device for each number and port: whoever moves over has both
 * on one machine. The ingress network has this one, all others those after it.
 */
export const INGRESS_VNI = 0x800000;
const VNI_MIN: number = INGRESS_VNI + 1;
const VNI_MAX = 16_777_215;
/** During a held restore, nodes may still use the identifiers of networks that were created after the backup. */
const RESTORE_VNI_GAP = 4_096;
/** Where subnets of IPv6 come from: fd00:100::/32 has one of 64 bits for each network identifier, whatever it is. */
const ULA = { address: 0xfd00_0100n << 96n, prefix: 64 } as const;
/** Subnets of a pool that are tried. */
const TRIES_MAX = 65_536;
/** Prefixes of a node's routes that say which way is out rather than what is there. */
const WIDE = { 32: 8, 128: 16 } as const;

/** Somebody who has a subnet already. */
export interface Holder {
  readonly range: IpRange;
  /** "network web", "node m1". */
  readonly name: string;
}

export type Allotment = Pick<Network, "ipam" | "vni">;

/** What networks have, and what nodes have routes to; what a node has of a network of the cluster is the network's. */
export function holdersOf(view: Pick<ReadTx, "networks" | "nodes">): readonly Holder[] {
  const networks = networkHolders(view);
  const ours = new Set(networks.map(({ range }) => printCidr(range)));
  return [
    ...networks,
    ...view.nodes
      .all()
      .flatMap((node) => routes(node))
      .filter(({ range }) => !ours.has(printCidr(range))),
  ];
}

/** What networks have. */
export function networkHolders(view: Pick<ReadTx, "networks">): readonly Holder[] {
  return view.networks.all().flatMap((network) => holdings(network));
}

/**
 * Subnets and identifier of a new overlay. Throws InvalidArgument for a subnet that somebody has, ResourceExhausted where the pools have no room.
 */
export function allot(
  view: Pick<ReadTx, "clusters" | "networks" | "nodes">,
  spec: NetworkSpec,
  pools: readonly AddressPool[],
): Allotment {
  const holders = holdersOf(view);
  const vni = freeVni(view.networks.all(), holdOf(view) === undefined ? 0 : RESTORE_VNI_GAP);
  // The network that a device of the nodes is in is one that they have routes to.
  const others = spec.driver === MACVLAN_DRIVER ? networkHolders(view) : holders;
  for (const { subnet } of spec.ipam) checkFree(subnet, others);
  const has = (bits: 32 | 128): boolean => spec.ipam.some(({ subnet }) => parseCidr(subnet)?.bits === bits);
  const given = spec.ipam.map((config) => complete(config));
  const ipv4 = has(32) ? [] : [{ subnet: fromPools(pools, [holders, networkHolders(view)]), ipRange: "", gateway: "" }];
  const ipv6 = spec.ipv6 && !has(128) ? [{ subnet: localSubnet(vni, holders), ipRange: "", gateway: "" }] : [];
  const all = [...given, ...[...ipv4, ...ipv6].map((config) => complete(config))];
  return { vni, ipam: all.sort((a, b) => bitsOf(a) - bitsOf(b)) };
}

export function poolsOf(view: Pick<ReadTx, "clusters">): readonly AddressPool[] {
  const pools = view.clusters.all()[0]?.spec.addressPools ?? [];
  return pools.length > 0 ? pools : DEFAULTS.addressPools;
}

/** The first of these that nobody has. */
export function firstFree(candidates: Iterable<IpRange>, holders: readonly Holder[]): IpRange | undefined {
  for (const range of candidates) if (!holders.some((holder) => overlaps(holder.range, range))) return range;
  return undefined;
}

function bitsOf({ subnet }: IpamConfig): number {
  return parseCidr(subnet)?.bits ?? 0;
}

function holdings({ ipam, spec }: WholeNetwork): Holder[] {
  return ipam.flatMap(({ subnet }) => {
    const range = parseCidr(subnet);
    return range === undefined ? [] : [{ range: networkOf(range), name: `network ${spec.name}` }];
  });
}

/** A default route holds nothing, nor does one that is made of a few very wide ones. */
function routes({ description }: WholeNode): Holder[] {
  return (description.dataPath?.subnets ?? []).flatMap((subnet) => {
    const range = parseCidr(subnet);
    if (range === undefined || range.prefix < WIDE[range.bits]) return [];
    return [{ range: networkOf(range), name: `node ${description.hostname}` }];
  });
}

function checkFree(subnet: string, holders: readonly Holder[]): void {
  const range = parseCidr(subnet);
  const holder = holders.find((each) => range !== undefined && overlaps(each.range, range));
  if (holder === undefined) return;
  throw new SwarmError(
    "InvalidArgument",
    `pool overlaps with other one on this address space: subnet ${subnet} overlaps with ${printCidr(holder.range)} of ${holder.name}; choose another --subnet`,
    { details: { field: "ipam.subnet" } },
  );
}

/** Beside all holders where that is possible, else beside the networks alone: the routes of one node do not use up everybody's pools. */
function fromPools(pools: readonly AddressPool[], choices: readonly (readonly Holder[])[]): string {
  for (const holders of choices) {
    for (const { base, size } of pools) {
      const range = parseCidr(base);
      const free = range === undefined ? undefined : firstFree(partsOf(range, size), holders);
      if (free !== undefined) return printCidr(free);
    }
  }
  const names = pools.map(({ base, size }) => `${base} in parts of /${size}`).join(", ");
  throw new SwarmError(
    "ResourceExhausted",
    `could not find an available, non-overlapping address pool: ${names} are all in use by networks; name a --subnet of your own`,
  );
}

function localSubnet(vni: number, holders: readonly Holder[]): string {
  const candidates = function* (): Generator<IpRange, void, undefined> {
    for (let next = vni; next < vni + TRIES_MAX; next += 1)
      yield { bits: 128, prefix: ULA.prefix, address: ULA.address + (BigInt(next) << 64n) };
  };
  const free = firstFree(candidates(), holders);
  if (free === undefined)
    throw new SwarmError("ResourceExhausted", "no subnet of fd00:100::/32 is free; name an IPv6 --subnet of your own");
  return printCidr(free);
}

/** After the greatest in use, so that one that was just given up rests; then the first that is free. */
function freeVni(networks: readonly WholeNetwork[], gap: number): number {
  const used = new Set(networks.map(({ vni }) => vni));
  const next = Math.max(VNI_MIN - 1, ...used) + 1 + gap;
  if (next <= VNI_MAX) return next;
  let vni = VNI_MIN;
  while (used.has(vni)) vni += 1;
  if (vni > VNI_MAX) throw new SwarmError("ResourceExhausted", `all ${VNI_MAX - VNI_MIN} network identifiers are used`);
  return vni;
}
