// The address pools of a cluster, from which its networks get their subnets. Pure.

import { toIpRange } from "../../base/ip.ts";
import type { AddressPool, ClusterSpec } from "../../gen/specs.ts";
import { DEFAULTS } from "../defaults.ts";

/** The pool of a cluster that stores none. A migration stores it, but a client may meet a leader of 0.4.0. */
const IMPLICIT_POOL: AddressPool = { base: "10.0.0.0/8", size: 16 };

/** Docker's prefix length for pools that the user specifies. It gives each network 253 addresses. */
export const SPECIFIED_POOL_SIZE = 24;

/** The pool flags of `swarm init` or `swarm update`. */
export interface PoolRequest {
  /** Empty if not specified. */
  readonly bases: readonly string[];
  readonly size: number | undefined;
}

export function effectivePools(spec: Pick<ClusterSpec, "addressPools"> | undefined): readonly AddressPool[] {
  return spec === undefined || spec.addressPools.length === 0 ? [IMPLICIT_POOL] : spec.addressPools;
}

/** Returns the pools to request for a new cluster. An empty result selects the defaults. */
export function initialPools({ bases, size }: PoolRequest): readonly AddressPool[] {
  if (bases.length > 0 || size === undefined) return bases.map((base) => ({ base, size: size ?? SPECIFIED_POOL_SIZE }));
  const largeEnough = DEFAULTS.addressPools.filter(({ base }) => toIpRange(base).prefix <= size);
  return (largeEnough.length > 0 ? largeEnough : [IMPLICIT_POOL]).map(({ base }) => ({ base, size }));
}

/** Returns the pools to request for an existing cluster. A size alone applies to its current pools. */
export function changedPools(before: ClusterSpec, { bases, size }: PoolRequest): readonly AddressPool[] {
  if (bases.length > 0) return initialPools({ bases, size });
  return size === undefined ? before.addressPools : effectivePools(before).map(({ base }) => ({ base, size }));
}

/** For example "/20 subnets of 10.58.0.0/15, 10.60.0.0/14". */
export function printPools(pools: readonly AddressPool[]): string {
  return [...Map.groupBy(pools, ({ size }) => size)]
    .map(([size, same]) => `/${size} subnets of ${same.map(({ base }) => base).join(", ")}`)
    .join(" and ");
}
