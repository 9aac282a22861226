// What a subnet has to give: its addresses by their offset from its first one, without those that nobody may have.

import type { IpamConfig } from "../../proto/gen/specs.ts";
import { assert } from "../../proto/base/assert.ts";
import { type IpRange, parseCidr, parseIpRange, printCidr } from "../../proto/base/ip.ts";

/** Addresses of one subnet that are ever handed out: more tasks than that no network has. */
export const SPAN_MAX = 262_144;

export interface Span {
  readonly subnet: IpRange;
  /** Offsets of the first and the last address that may be handed out. */
  readonly first: number;
  readonly last: number;
  readonly gateway: number;
  /** How many may be handed out. */
  readonly total: number;
}

/** Of a subnet as it was handed out to a network, every field set. */
export function spanOf({ subnet: text, ipRange, gateway }: IpamConfig): Span {
  const subnet = parseCidr(text);
  const range = parseCidr(ipRange);
  const gate = parseIpRange(gateway);
  assert(subnet !== undefined && range !== undefined && gate !== undefined, `subnet ${text} was checked`);
  const from = offsetIn(subnet, range) ?? 0n;
  const size = 1n << BigInt(range.bits - range.prefix);
  const whole = 1n << BigInt(subnet.bits - subnet.prefix);
  // The first address names the subnet; the last of an IPv4 one is for broadcasts.
  const first = from === 0n ? 1n : from;
  const end = from + size;
  const last = subnet.bits === 32 && end === whole ? end - 2n : end - 1n;
  const bounded = last - first >= BigInt(SPAN_MAX) ? first + BigInt(SPAN_MAX) - 1n : last;
  const door = offsetIn(subnet, gate) ?? 0n;
  const hasDoor = door >= first && door <= bounded;
  return {
    subnet,
    first: Number(first),
    last: Number(bounded),
    gateway: hasDoor ? Number(door) : -1,
    total: Math.max(0, Number(bounded - first) + 1 - (hasDoor ? 1 : 0)),
  };
}

/** The address at this offset, in CIDR form. */
export function addressAt({ subnet }: Span, offset: number): string {
  return printCidr({ ...subnet, address: subnet.address + BigInt(offset) });
}

/** Where an address, bare or in CIDR form, is in the span; undefined: it is not one that may be handed out. */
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
