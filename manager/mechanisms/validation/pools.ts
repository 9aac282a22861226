// Validates the address pools from which networks get their subnets. Pure.

import { networkOf, overlaps, parseCidr, printCidr } from "../../../proto/base/ip.ts";
import { type AddressPool, IpamConfig } from "../../../proto/gen/specs.ts";
import { ipamProblem } from "../../../proto/model/network/ipam.ts";
import { type Field, checkList, checkNumber, invalidField, fieldError } from "./fields.ts";

const POOLS_MAX = 32;
/** Applies to pools and subnets. A smaller subnet has no room for a gateway, a service and a task. */
const PREFIX = { min: 8, max: 29 } as const;

export function checkPools(pools: Field<readonly AddressPool[]>): void {
  checkList(pools, POOLS_MAX, ({ path, value: pool }) => {
    const base = parseCidr(pool.base);
    const field = { path: `${path}.base`, value: pool.base };
    if (base?.bits !== 32) throw invalidField(field, "it must be an IPv4 subnet in CIDR notation, such as 10.0.0.0/8");
    if (networkOf(base).address !== base.address)
      throw invalidField(field, `it has host bits set: it should be ${printCidr(networkOf(base))}`);
    if (base.prefix < PREFIX.min || base.prefix > PREFIX.max)
      throw invalidField(field, `its prefix must be from /${PREFIX.min} to /${PREFIX.max}`);
    checkNumber({ path: `${path}.size`, value: pool.size }, { min: base.prefix, max: PREFIX.max });
  });
  const ranges = pools.value.map(({ base }) => parseCidr(base));
  ranges.forEach((range, index) => {
    const other = ranges
      .slice(0, index)
      .find((each) => range !== undefined && each !== undefined && overlaps(range, each));
    if (other !== undefined && range !== undefined)
      throw fieldError(
        `${pools.path}[${index}].base`,
        `address pools ${printCidr(other)} and ${printCidr(range)} overlap`,
      );
  });
}

/** Rejects pools in reserved ranges. Earlier releases stored them, so this applies only to pools that are being set. */
export function checkNewPools(pools: readonly AddressPool[]): void {
  pools.forEach(({ base }, index) => {
    const problem = ipamProblem(IpamConfig.create({ subnet: base }), { ipv6: false });
    if (problem !== undefined)
      throw invalidField({ path: `address_pools[${index}].base`, value: base }, problem.expected);
  });
}
