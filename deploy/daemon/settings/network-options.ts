// Parses the daemon's `--bip` and `--default-address-pool`.

import { SwarmError } from "../../../proto/base/errors.ts";
import { networkOf, parseCidr, printCidr } from "../../../proto/base/ip.ts";
import { type AddressPool, IpamConfig } from "../../../proto/gen/specs.ts";
import { PREFIX, ipamProblem } from "../../../proto/model/network/ipam.ts";

const POOLS_MAX = 32;

/** Returns the bridge's address with its prefix length. Throws InvalidArgument. */
export function parseBip(text: string): string {
  const invalid = (reason: string): SwarmError =>
    new SwarmError("InvalidArgument", `invalid --bip "${text}": ${reason}`);
  const range = parseCidr(text);
  if (range?.bits !== 32) throw invalid("it must be an IPv4 address with a prefix length, such as 192.168.200.1/24");
  const subnet = networkOf(range);
  // The subnet's own address selects the usual gateway, which follows it.
  const gateway = range.address === subnet.address ? "" : text.replace(/\/.*/, "");
  const problem = ipamProblem(IpamConfig.create({ subnet: printCidr(subnet), gateway }), { ipv6: false });
  if (problem !== undefined) throw invalid(problem.expected);
  return printCidr(range);
}

/** Parses values such as "base=10.40.0.0/16,size=24". Throws InvalidArgument. */
export function parseAddressPools(texts: readonly string[]): readonly AddressPool[] {
  if (texts.length > POOLS_MAX)
    throw new SwarmError("InvalidArgument", `--default-address-pool can be specified at most ${POOLS_MAX} times`);
  return texts.map(parseAddressPool);
}

function parseAddressPool(text: string): AddressPool {
  const invalid = (reason: string): SwarmError =>
    new SwarmError("InvalidArgument", `invalid --default-address-pool "${text}": ${reason}`);
  const base = /(?:^|,)base=([^,]+)/i.exec(text)?.[1];
  const size = Number(/(?:^|,)size=(\d{1,3})(?:,|$)/i.exec(text)?.[1]);
  if (base === undefined || Number.isNaN(size) || text.split(",").length !== 2)
    throw invalid("it must be base=SUBNET,size=PREFIX, such as base=10.40.0.0/16,size=24");
  const range = parseCidr(base);
  const problem = ipamProblem(IpamConfig.create({ subnet: base }), { ipv6: true });
  if (range === undefined || problem !== undefined) throw invalid(`bad base: ${problem?.expected ?? base}`);
  const { max } = PREFIX[range.bits];
  if (size < range.prefix || size > max) throw invalid(`size must be from ${range.prefix} to ${max}`);
  return { base: printCidr(range), size };
}
