// The addresses of the node's bridge: which subnet it has, and which address is the next to give away. Pure.

import { SwarmError } from "../../../proto/base/errors.ts";
import { type IpRange, networkOf, parseCidr, printAddress, printCidr, toIpRange } from "../../../proto/base/ip.ts";

/** Tried in order; the first that overlaps no route of the host is taken. */
export const CANDIDATES: readonly string[] = [
  ...Array.from({ length: 14 }, (_, index) => `172.${30 - index}.0.0/16`),
  ...Array.from({ length: 16 }, (_, index) => `10.${200 + index}.0.0/16`),
];

export function parseSubnet(text: string): IpRange {
  const subnet = parseCidr(text);
  if (subnet?.bits === 32 && subnet.prefix >= 8 && subnet.prefix <= 29) return networkOf(subnet);
  throw new SwarmError(
    "InvalidArgument",
    `invalid subnet "${text}": it must be ADDRESS/PREFIX with a prefix from 8 to 29`,
  );
}

export function addressAt(subnet: IpRange, offset: number): string {
  return printAddress({ bits: subnet.bits, address: subnet.address + BigInt(offset) });
}

export function gatewayOf(subnet: IpRange): string {
  return addressAt(subnet, 1);
}

/**
 * The next free address after `last`, around the subnet: one that was given back rests as long as it can. Throws
 * ResourceExhausted when none is left.
 */
export function nextAddress(
  subnet: IpRange,
  options: { readonly last: number; readonly taken: ReadonlySet<string> },
): string {
  const first = 2;
  const count = 2 ** (32 - subnet.prefix) - 1 - first;
  for (let step = 1; step <= count; step += 1) {
    const offset = first + ((Math.max(options.last, first - 1) - first + step) % count);
    const address = addressAt(subnet, offset);
    if (!options.taken.has(address)) return address;
  }
  throw new SwarmError(
    "ResourceExhausted",
    `no address is left in ${printCidr(subnet)}, the subnet of this node's bridge: ${options.taken.size} are in use`,
  );
}

export function offsetOf(subnet: IpRange, address: string): number {
  return Number(toIpRange(address).address - subnet.address);
}

/** The destinations of /proc/net/route (hexadecimal, little-endian) that do not go out by `bridge`; the default route is none. */
export function routesOf(table: string, bridge: string): readonly IpRange[] {
  return table
    .split("\n")
    .slice(1)
    .map((line) => line.split(/\s+/))
    .filter(([name = "", destination = ""]) => name !== "" && name !== bridge && destination !== "00000000")
    .map(([, destination = "", , , , , , mask = ""]) => ({
      bits: 32,
      address: BigInt(fromHex(destination)),
      prefix: Math.clz32(~fromHex(mask)),
    }));
}

function fromHex(littleEndian: string): number {
  return Buffer.from(littleEndian, "hex").readUInt32LE();
}
