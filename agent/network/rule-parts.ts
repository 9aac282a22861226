// What the rules of all our nf_tables tables are made of: pieces of expressions, keys of maps, and rules as messages. Pure.

import { expressions, nftables, statements, u16be } from "../../native/index.ts";
import { ipBytes, netmaskOf, networkOf, toBytes, toIpRange } from "../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../proto/model/port.ts";
import type { MeshPort, Pair } from "./mesh/mesh-plan.ts";

const { CT, NF_FAMILY } = statements;
const { COMPARE, META, compare, conntrack, mask, meta, payload } = expressions;

export type Message = ReturnType<typeof nftables.addTable>;
export type Expression = ReturnType<typeof expressions.masquerade>;
export type TableName = Parameters<typeof nftables.addTable>[0];

/** A rule of one of our tables. */
export interface TableRule<Chain extends string = string> {
  readonly chain: Chain;
  /** What `nft list` shows beside it, and how it is known again. */
  readonly comment: string;
  readonly expressions: readonly Expression[];
}
export const PRIORITY = { RAW: -300, MANGLE: -150, DSTNAT: -100, GUARD: -10, FILTER: 0, SRCNAT: 100 } as const;
/** Registers of 4 bytes; an IPv6 address takes A to D. */
export const R = { A: 8, B: 9, E: 12 } as const;
/** Where the addresses stand in their headers. */
export const SOURCE = { v4: 12, v6: 8 } as const;
export const DESTINATION = { v4: 16, v6: 24 } as const;
const RTN_LOCAL = hostU32(2);
const STATUS_DNAT = hostU32(32);
const STATE_KNOWN = hostU32(2 | 4);
const ZERO = hostU32(0);
/** Only packets to an address of this node pass; their protocol and port are in A and B, as keys of maps of ports have them. */
export const TO_OWN_PORT: readonly Expression[] = [
  expressions.fibDestinationType(R.A),
  compare(R.A, RTN_LOCAL),
  meta(META.L4PROTO, R.A),
  payload({ base: 2, offset: 2, length: 2 }, R.B),
];
/** Only packets that came by a published port pass. */
export const TRANSLATED: readonly Expression[] = [
  conntrack(CT.STATUS, R.A),
  mask(R.A, STATUS_DNAT),
  compare(R.A, ZERO, COMPARE.NEQ),
];
/** Only packets of connections that have been answered pass. */
export const KNOWN: readonly Expression[] = [
  conntrack(CT.STATE, R.A),
  mask(R.A, STATE_KNOWN),
  compare(R.A, ZERO, COMPARE.NEQ),
];
/** Only packets pass that neither came by a published port nor answer anything. */
export const UNASKED: readonly Expression[] = [
  ...[conntrack(CT.STATUS, R.A), mask(R.A, STATUS_DNAT), compare(R.A, ZERO)],
  ...[conntrack(CT.STATE, R.A), mask(R.A, STATE_KNOWN), compare(R.A, ZERO)],
];

export function hostU32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

/** Only packets of one family pass. */
export function ofFamily(family: keyof Pair): readonly Expression[] {
  return [meta(META.NFPROTO, R.A), compare(R.A, Buffer.from([family === "v4" ? NF_FAMILY.IPV4 : NF_FAMILY.IPV6]))];
}

/** Only packets with an address in the subnet (CIDR form) pass; `family` must have been asked for already. */
export function within(subnet: string, offset: typeof SOURCE | typeof DESTINATION): readonly Expression[] {
  const range = networkOf(toIpRange(subnet));
  return [
    payload({ base: 1, offset: range.bits === 32 ? offset.v4 : offset.v6, length: range.bits / 8 }, R.A),
    mask(R.A, toBytes(netmaskOf(range))),
    compare(R.A, toBytes(range)),
  ];
}

/**
 * IPv6 addresses of the node at which no rule leads published ports on, for the chains of packets that come in and of its own: the kernel
 * takes no answer to ::1 from a device, so a relay listens there, and link-local addresses are those of one wire.
 */
export function notLedOn<Chain extends string>(chains: {
  readonly incoming: Chain;
  readonly own: Chain;
}): readonly TableRule<Chain>[] {
  const { incoming, own } = chains;
  const places = [
    [own, "::1/128"],
    [own, "fe80::/10"],
    [incoming, "fe80::/10"],
  ] as const;
  return places.map(([chain, subnet]) => ({
    chain,
    comment: `${subnet} is not led to tasks`,
    expressions: [...ofFamily("v6"), ...within(subnet, DESTINATION), statements.returned()],
  }));
}

/** Takes a table away, whether it is there or not. */
export function dropTable(table: TableName): readonly Message[] {
  return [nftables.addTable(table), nftables.deleteTable(table)];
}

export function asMessage(table: TableName): (rule: TableRule) => Message {
  return ({ chain, comment, expressions: list }) =>
    nftables.addRule({ ...table, chain }, { comment, expressions: list });
}

export function ruleText(rule: Pick<TableRule, "chain" | "comment">): string {
  return `${rule.chain}: ${rule.comment}`;
}

/** The key of a published port in a map. */
export function elementKey({ port, protocol }: Pick<MeshPort, "port" | "protocol">): Buffer {
  return Buffer.concat([Buffer.from([PROTOCOL_NUMBER[protocol], 0, 0, 0]), u16be(port), Buffer.alloc(2)]);
}

/** Where a map leads to. */
export function placeBytes({ address, port }: { readonly address: string; readonly port: number }): Buffer {
  return Buffer.concat([ipBytes(address), u16be(port), Buffer.alloc(2)]);
}

export function lengthOf(family: keyof Pair): number {
  return family === "v4" ? 4 : 16;
}
