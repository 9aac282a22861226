// Chooses an IPv6 subnet for the node bridge that no host route overlaps. Pure.

import { type IpRange, overlaps, toIpRange } from "../../../proto/base/ip.ts";

/** Tried in order. Cluster networks never get these, because managers reserve fd00:254::/32 for node-internal use. */
export const CANDIDATES_V6: readonly string[] = Array.from({ length: 16 }, (_, index) => `fd00:254:${index + 1}::/64`);

/** Parses the destinations in /proc/net/ipv6_route, except the default route and routes via `bridge`. */
export function routesV6Of(table: string, bridge: string): readonly IpRange[] {
  return table
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields.length > 1 && fields.at(-1) !== bridge)
    .map(([address = "", prefix = ""]) => ({
      bits: 128 as const,
      address: BigInt(`0x${address}`),
      prefix: Number.parseInt(prefix, 16),
    }))
    .filter(({ prefix }) => prefix > 0);
}

/** Whether `subnet` (CIDR) overlaps none of the routes. */
export function isFreeV6(subnet: string, routes: readonly IpRange[]): boolean {
  const range = toIpRange(subnet);
  return !routes.some((route) => overlaps(route, range));
}
