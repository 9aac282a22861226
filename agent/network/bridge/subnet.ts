// Allocates addresses in a node bridge's subnet. A subnet with host bits, as `--bip` gives it, has that address as its
// gateway. Any other has its first address. Pure.

import { exhausted, invalid } from "../../../proto/base/errors.ts";
import { type IpRange, networkOf, parseCidr, printAddress, printCidr, toIpRange } from "../../../proto/base/ip.ts";

/** Returns the subnet without host bits. Throws InvalidArgument. */
export function parseSubnet(text: string): IpRange {
  return networkOf(parseBridgeSubnet(text));
}

/** Like `parseSubnet`, but retains the gateway. */
export function parseBridgeSubnet(text: string): IpRange {
  const subnet = parseCidr(text);
  if (subnet?.bits === 32 && subnet.prefix >= 8 && subnet.prefix <= 29) return withGateway(subnet);
  throw invalid(`invalid subnet "${text}": it must be ADDRESS/PREFIX with a prefix from 8 to 29`);
}

/** Returns the subnet whose gateway is this address. It has host bits only if the gateway is not the first address. */
export function withGateway(gateway: IpRange): IpRange {
  const network = networkOf(gateway);
  return gateway.address === network.address + 1n ? network : gateway;
}

/** Compares the gateways too. */
export function isSameSubnet(a: IpRange, b: IpRange): boolean {
  return a.address === b.address && a.prefix === b.prefix;
}

export function addressAt(subnet: IpRange, offset: number): string {
  return printAddress({ bits: subnet.bits, address: networkOf(subnet).address + BigInt(offset) });
}

export function gatewayOf(subnet: IpRange): string {
  return subnet.address === networkOf(subnet).address ? addressAt(subnet, 1) : printAddress(subnet);
}

/**
 * Returns the next free address after `last`, wrapping around, so that a released address is reused as late as
 * possible. Throws ResourceExhausted if none is free.
 */
export function nextAddress(
  subnet: IpRange,
  options: { readonly last: number; readonly taken: ReadonlySet<string> },
): string {
  // Offset 1 is never used, because a container has the same offset in the IPv6 subnet, where it is the gateway.
  const first = 2;
  const gateway = gatewayOf(subnet);
  const count = 2 ** (32 - subnet.prefix) - 1 - first;
  for (let step = 1; step <= count; step += 1) {
    const offset = first + ((Math.max(options.last, first - 1) - first + step) % count);
    const address = addressAt(subnet, offset);
    if (address !== gateway && !options.taken.has(address)) return address;
  }
  throw exhausted(
    `no free address in ${printCidr(subnet)}, the subnet of this node's bridge: ${options.taken.size} are in use; remove containers, or set a larger subnet with \`tsswarmd --bip\``,
  );
}

export function offsetOf(subnet: IpRange, address: string): number {
  return Number(toIpRange(address).address - networkOf(subnet).address);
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
