// The allocatable addresses of a subnet, as offsets from its first address.

import type { IpamConfig } from "../../../proto/gen/specs.ts";
import { assert } from "../../../proto/base/assert.ts";
import { type IpRange, parseCidr, parseIpRange, printCidr } from "../../../proto/base/ip.ts";

/** Maximum allocatable addresses per subnet. No network has more tasks than this. */
export const SPAN_MAX = 262_144;

export interface Span {
  readonly subnet: IpRange;
  /** Offsets of the first and last allocatable address. */
  readonly first: number;
  readonly last: number;
  readonly gateway: number;
  /** Number of allocatable addresses. */
  readonly total: number;
}

/** The config must be that of an allocated network, with every field set. */
export function spanOf({ subnet: text, ipRange, gateway }: IpamConfig): Span {
  const subnet = parseCidr(text);
  const range = parseCidr(ipRange);
  const gate = parseIpRange(gateway);
  assert(subnet !== undefined && range !== undefined && gate !== undefined, `subnet ${text} was validated`);
  const from = offsetIn(subnet, range) ?? 0n;
  const size = 1n << BigInt(range.bits - range.prefix);
  const whole = 1n << BigInt(subnet.bits - subnet.prefix);
  // Skip the network address and, for IPv4, the broadcast address.
  const first = from === 0n ? 1n : from;
  const end = from + size;
  const last = subnet.bits === 32 && end === whole ? end - 2n : end - 1n;
  const bounded = last - first >= BigInt(SPAN_MAX) ? first + BigInt(SPAN_MAX) - 1n : last;
  const gatewayOffset = offsetIn(subnet, gate) ?? 0n;
  const hasGateway = gatewayOffset >= first && gatewayOffset <= bounded;
  return {
    subnet,
    first: Number(first),
    last: Number(bounded),
    gateway: hasGateway ? Number(gatewayOffset) : -1,
    total: Math.max(0, Number(bounded - first) + 1 - (hasGateway ? 1 : 0)),
  };
}

/** The addresses that can be static, which include those outside the IP range. */
export function subnetSpanOf(config: IpamConfig): Span {
  return spanOf({ ...config, ipRange: config.subnet });
}

/** Returns the address at this offset in CIDR notation. */
export function addressAt({ subnet }: Span, offset: number): string {
  return printCidr({ ...subnet, address: subnet.address + BigInt(offset) });
}

/** Accepts a plain or CIDR address. Returns undefined if it is not allocatable. */
export function offsetOf(span: Span, address: string): number | undefined {
  const found = parseIpRange(address);
  const offset = found === undefined ? undefined : offsetIn(span.subnet, found);
  if (offset === undefined || offset < BigInt(span.first) || offset > BigInt(span.last)) return undefined;
  return Number(offset) === span.gateway ? undefined : Number(offset);
}

function offsetIn(subnet: IpRange, { bits, address }: IpRange): bigint | undefined {
  if (bits !== subnet.bits) return undefined;
  const offset = address - subnet.address;
  return offset >= 0n && offset < 1n << BigInt(bits - subnet.prefix) ? offset : undefined;
}
