// Chooses the default bridge's IPv4 subnet and allocates addresses in it. Pure.

import { SwarmError } from "../../../proto/base/errors.ts";
import { type IpRange, networkOf, parseCidr, printAddress, printCidr, toIpRange } from "../../../proto/base/ip.ts";

/** Tried in order. The first that overlaps no host route is used. */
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
 * Returns the next free address after `last`, wrapping around, so that a released address is reused as late as
 * possible. Throws ResourceExhausted if none is free.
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
    `no free address in ${printCidr(subnet)}, the subnet of this node's bridge: ${options.taken.size} are in use`,
  );
}

export function offsetOf(subnet: IpRange, address: string): number {
  return Number(toIpRange(address).address - subnet.address);
}

/** Parses the destinations in /proc/net/route (little-endian hex), except the default route and routes via `bridge`. */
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
