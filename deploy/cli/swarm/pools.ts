// The address pool and data path flags of `swarm init`. They cannot be changed later.

import type { Command } from "commander";
import type { AddressPool, ClusterSpec } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { collect, parseIntegerFlag } from "../options.ts";

export interface PoolOptions {
  readonly defaultAddrPool?: readonly string[];
  readonly defaultAddrPoolMaskLength?: string;
  readonly dataPathPort?: string;
}

/** Docker's default for user-defined pools, which gives each network 253 addresses. */
const MASK_LENGTH = 24;

export function addPoolFlags(command: Command): Command {
  return command
    .option("--default-addr-pool <ipNetSlice>", "Default address pool in CIDR format (default 10.0.0.0/8)", collect)
    .option(
      "--default-addr-pool-mask-length <uint32>",
      `Default address pool subnet mask length (default ${MASK_LENGTH}, or 16 for the default pool)`,
    )
    .option("--data-path-port <uint32>", "Port number to use for data path traffic (1024 - 49151) (default 4789)");
}

/** Returns fields of the cluster spec. Throws InvalidArgument for a bad number. The managers validate the rest. */
export function poolsOf(options: PoolOptions): Pick<ClusterSpec, "addressPools" | "dataPathPort"> {
  const { dataPathPort, defaultAddrPool = [], defaultAddrPoolMaskLength: length } = options;
  const bases = defaultAddrPool.flatMap((text) => text.split(","));
  const size =
    length === undefined
      ? undefined
      : parseIntegerFlag(length, { flag: "--default-addr-pool-mask-length", min: 1, max: 29 });
  const named: readonly AddressPool[] = bases.map((base) => ({ base, size: size ?? MASK_LENGTH }));
  const changed: readonly AddressPool[] =
    size === undefined ? [] : DEFAULTS.addressPools.map(({ base }) => ({ base, size }));
  return {
    addressPools: named.length > 0 ? named : changed,
    dataPathPort:
      dataPathPort === undefined
        ? 0
        : parseIntegerFlag(dataPathPort, { flag: "--data-path-port", min: 1_024, max: 49_151 }),
  };
}
