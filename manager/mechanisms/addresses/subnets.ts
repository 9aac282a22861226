// Allocates the subnets, gateways and VNI of a new network. Unspecified subnets come from the cluster's pools and avoid
// other networks and the nodes' own routes.

import { cached } from "../../../proto/base/cached.ts";
import { SwarmError, exhausted } from "../../../proto/base/errors.ts";
import { type IpRange, networkOf, overlaps, parseCidr, printCidr } from "../../../proto/base/ip.ts";
import type { AddressPool, IpamConfig, NetworkSpec } from "../../../proto/gen/specs.ts";
import type { Network } from "../../../proto/gen/objects.ts";
import { withIpamDefaults, splitSubnet, usedSubnets } from "../../../proto/model/network/ipam.ts";
import type { NormalizedNetwork, NormalizedNode } from "../../../proto/model/objects.ts";
import { MACVLAN_DRIVER } from "../../../proto/model/network/driver.ts";
import { effectivePools } from "../../../proto/model/network/pools.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * The ingress network's VNI. Other networks get higher ones. Docker Swarm counts from 4,096, and the kernel allows one
 * device per VNI and port, so a distant range lets both run on one host during a migration.
 */
export const INGRESS_VNI = 0x800000;
const VNI_MIN: number = INGRESS_VNI + 1;
const VNI_MAX = 16_777_215;
/** During a held restore, nodes may still use the VNIs of networks created after the backup. */
const RESTORE_VNI_GAP = 4_096;
/** The pool for IPv6 subnets: fd00:100::/32 has a /64 for every possible VNI. */
const ULA = { address: 0xfd00_0100n << 96n, prefix: 64 } as const;
/** Maximum subnets tried from a pool. */
const TRIES_MAX = 65_536;
/** Routes with a shorter prefix than this are treated as default routes rather than local subnets. */
const WIDE = { 32: 8, 128: 16 } as const;

/** A network or node that already uses a subnet. */
export interface SubnetHolder {
  readonly range: IpRange;
  /** For example "network web" or "node m1". */
  readonly name: string;
}

/** Parsed subnets. The store replaces an object when it changes. */
const HOLDERS = new WeakMap<NormalizedNetwork | NormalizedNode, readonly SubnetHolder[]>();

export type SubnetAllocation = Pick<Network, "ipam" | "vni">;

/**
 * Lists the subnets of networks and the routes of nodes. A node's route to a cluster network counts as the network's.
 */
export function holdersOf(view: Pick<ReadTx, "networks" | "nodes">): readonly SubnetHolder[] {
  const networks = networkHolders(view);
  const ours = byAddress(networks);
  return [
    ...networks,
    ...view.nodes
      .all()
      .flatMap((node) => cached(HOLDERS, node, () => routes(node)))
      .filter(
        ({ range }) => ours.get(range.address)?.bits !== range.bits || ours.get(range.address)?.prefix !== range.prefix,
      ),
  ];
}

export function networkHolders(view: Pick<ReadTx, "networks">): readonly SubnetHolder[] {
  return view.networks.all().flatMap((network) => cached(HOLDERS, network, () => holdings(network)));
}

/**
 * Allocates subnets and a VNI. Throws InvalidArgument for an overlapping subnet and ResourceExhausted if the pools are
 * full.
 */
export function allocateSubnets(
  view: Pick<ReadTx, "clusters" | "networks" | "nodes">,
  spec: NetworkSpec,
  pools: readonly AddressPool[],
): SubnetAllocation {
  const holders = holdersOf(view);
  const vni = freeVni(view.networks.all(), restoreHoldOf(view) === undefined ? 0 : RESTORE_VNI_GAP);
  // A macvlan network uses the nodes' own LAN, so it may overlap their routes.
  const others = spec.driver === MACVLAN_DRIVER ? networkHolders(view) : holders;
  const given = usedSubnets(spec.ipam).map((config) => withIpamDefaults(config));
  for (const { subnet } of given) checkFree(subnet, others);
  const has = (bits: 32 | 128): boolean => spec.ipam.some(({ subnet }) => parseCidr(subnet)?.bits === bits);
  const ipv4 = has(32) ? [] : [{ subnet: fromPools(pools, [holders, networkHolders(view)]), ipRange: "", gateway: "" }];
  const ipv6 = spec.ipv6 && !has(128) ? [{ subnet: localSubnet(vni, holders), ipRange: "", gateway: "" }] : [];
  const all = [...given, ...[...ipv4, ...ipv6].map((config) => withIpamDefaults(config))];
  return { vni, ipam: all.sort((a, b) => bitsOf(a) - bitsOf(b)) };
}

export function poolsOf(view: Pick<ReadTx, "clusters">): readonly AddressPool[] {
  return effectivePools(view.clusters.all()[0]?.spec);
}

/** Returns the first candidate that overlaps no holder. */
export function firstFree(candidates: Iterable<IpRange>, holders: readonly SubnetHolder[]): IpRange | undefined {
  // Most taken candidates begin where a holder does, which spares the search through all holders.
  const taken = byAddress(holders);
  for (const range of candidates)
    if (taken.get(range.address)?.bits !== range.bits && !holders.some((holder) => overlaps(holder.range, range)))
      return range;
  return undefined;
}

function byAddress(holders: readonly SubnetHolder[]): ReadonlyMap<bigint, IpRange> {
  return new Map(holders.map(({ range }) => [range.address, range]));
}

function bitsOf({ subnet }: IpamConfig): number {
  return parseCidr(subnet)?.bits ?? 0;
}

function holdings({ ipam, spec }: NormalizedNetwork): SubnetHolder[] {
  return ipam.flatMap(({ subnet }) => {
    const range = parseCidr(subnet);
    return range === undefined ? [] : [{ range: networkOf(range), name: `network ${spec.name}` }];
  });
}

/** Ignores default routes, including those split into a few very wide ones. */
function routes({ description }: NormalizedNode): SubnetHolder[] {
  return (description.dataPath?.subnets ?? []).flatMap((subnet) => {
    const range = parseCidr(subnet);
    if (range === undefined || range.prefix < WIDE[range.bits]) return [];
    return [{ range: networkOf(range), name: `node ${description.hostname}` }];
  });
}

function checkFree(subnet: string, holders: readonly SubnetHolder[]): void {
  const range = parseCidr(subnet);
  const holder = holders.find((each) => range !== undefined && overlaps(each.range, range));
  if (holder === undefined) return;
  throw new SwarmError(
    "InvalidArgument",
    `pool overlaps with other one on this address space: subnet ${subnet} overlaps with ${printCidr(holder.range)} of ${holder.name}; choose another --subnet`,
    { details: { field: "ipam.subnet" } },
  );
}

/** Avoids all holders if possible, otherwise only networks, so that one node's routes cannot exhaust the pools. */
function fromPools(pools: readonly AddressPool[], choices: readonly (readonly SubnetHolder[])[]): string {
  for (const holders of choices) {
    for (const { base, size } of pools) {
      const range = parseCidr(base);
      const free = range === undefined ? undefined : firstFree(splitSubnet(range, size), holders);
      if (free !== undefined) return printCidr(free);
    }
  }
  const names = pools.map(({ base, size }) => `${base} in /${size} subnets`).join(", ");
  throw exhausted(
    `could not find an available, non-overlapping address pool: ${names} are all in use by networks; remove unused networks, specify a --subnet, or set larger pools with \`tsswarm swarm update --default-addr-pool\``,
  );
}

function localSubnet(vni: number, holders: readonly SubnetHolder[]): string {
  const candidates = function* (): Generator<IpRange, void, undefined> {
    for (let next = vni; next < vni + TRIES_MAX; next += 1)
      yield { bits: 128, prefix: ULA.prefix, address: ULA.address + (BigInt(next) << 64n) };
  };
  const free = firstFree(candidates(), holders);
  if (free === undefined) throw exhausted("no subnet of fd00:100::/32 is free; specify an IPv6 --subnet");
  return printCidr(free);
}

/**
 * Takes the VNI after the highest in use, to avoid reusing one that was just released. At the end, takes the first free
 * one.
 */
function freeVni(networks: readonly NormalizedNetwork[], gap: number): number {
  const used = new Set(networks.map(({ vni }) => vni));
  const next = Math.max(VNI_MIN - 1, ...used) + 1 + gap;
  if (next <= VNI_MAX) return next;
  let vni = VNI_MIN;
  while (used.has(vni)) vni += 1;
  if (vni > VNI_MAX) throw exhausted(`all ${VNI_MAX - VNI_MIN} VXLAN network identifiers are in use`);
  return vni;
}
