// Building blocks shared by all our nftables tables: match expressions, map keys and rule messages. Pure.

import { expressions, interfaceName, nftables, statements, u16be } from "../../native/index.ts";
import { ipBytes, netmaskOf, networkOf, toBytes, toIpRange } from "../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../proto/model/network/port.ts";
import type { MeshPort, AddressPair } from "./mesh/plan.ts";

const { CT } = statements;
const NF_FAMILY = { v4: nftables.FAMILY.IPV4, v6: nftables.FAMILY.IPV6 } as const;
const { COMPARE, META, compare, conntrack, mask, meta, payload } = expressions;

export type Message = ReturnType<typeof nftables.addTable>;
export type Expression = ReturnType<typeof expressions.masquerade>;
export type TableName = Parameters<typeof nftables.addTable>[0];

export interface TableRule<Chain extends string = string> {
  readonly chain: Chain;
  /** Shown by `nft list`. It also identifies the rule across daemon versions, so it must not change. */
  readonly comment: string;
  readonly expressions: readonly Expression[];
}
export const PRIORITY = { RAW: -300, MANGLE: -150, DSTNAT: -100, GUARD: -10, FILTER: 0, SRCNAT: 100 } as const;
/** Ahead of Docker's rules, so that a port that both publish can be switched (bridge/shared-ports.ts). */
export const PUBLISH_PRIORITY: number = PRIORITY.DSTNAT - 1;
/** Registers are 4 bytes wide. An IPv6 address takes A to D. */
export const R = { A: 8, B: 9, E: 12 } as const;
/** Offsets of the addresses in the IP header. */
export const SOURCE = { v4: 12, v6: 8 } as const;
export const DESTINATION = { v4: 16, v6: 24 } as const;
type AddressOffset = typeof SOURCE | typeof DESTINATION;
export const RTN_LOCAL: Buffer = hostU32(2);
const STATUS_DNAT = 32;
const STATE = { ESTABLISHED: 2, RELATED: 4, NEW: 8 } as const;
const ZERO = hostU32(0);
/** Matches packets to one of the host's addresses. */
export const TO_OWN_ADDRESS: readonly Expression[] = [expressions.fibDestinationType(R.A), compare(R.A, RTN_LOCAL)];
/** Matches packets to a local address, and loads their protocol and port into A and B as a port map key. */
export const TO_OWN_PORT: readonly Expression[] = [
  ...TO_OWN_ADDRESS,
  meta(META.L4PROTO, R.A),
  payload({ base: "transport", offset: 2, length: 2 }, R.B),
];
/** Matches DNATed connections, which arrived through a published port. */
export const TRANSLATED: readonly Expression[] = anyBit(CT.STATUS, STATUS_DNAT);
export const IS_NEW: readonly Expression[] = anyBit(CT.STATE, STATE.NEW);
/** Matches established and related connections. */
export const ESTABLISHED: readonly Expression[] = anyBit(CT.STATE, STATE.ESTABLISHED | STATE.RELATED);
/** Matches packets that are not DNATed, established or related. */
export const UNSOLICITED: readonly Expression[] = [
  ...noBit(CT.STATUS, STATUS_DNAT),
  ...noBit(CT.STATE, STATE.ESTABLISHED | STATE.RELATED),
];
/** Matches everything but related packets, such as ICMP errors about a tracked connection. */
export const UNRELATED: readonly Expression[] = noBit(CT.STATE, STATE.RELATED);
/**
 * Matches packets whose source address is not routed through the interface that they arrived on. `rp_filter` would not
 * do, because it is the administrator's setting and has no IPv6 equivalent.
 */
export const WRONG_INTERFACE: readonly Expression[] = [statements.fibReversePath(R.A), compare(R.A, ZERO)];

function anyBit(conntrackKey: number, bits: number): readonly Expression[] {
  return [conntrack(conntrackKey, R.A), mask(R.A, hostU32(bits)), compare(R.A, ZERO, COMPARE.NEQ)];
}

function noBit(conntrackKey: number, bits: number): readonly Expression[] {
  return [conntrack(conntrackKey, R.A), mask(R.A, hostU32(bits)), compare(R.A, ZERO)];
}

export function hostU32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

/** Matches an interface name, or a prefix if the name ends with "+", as iptables does. */
export function matchInterface(key: number, name: string): readonly Expression[] {
  return [meta(key, R.A), compare(R.A, name.endsWith("+") ? Buffer.from(name.slice(0, -1)) : interfaceName(name))];
}

/** Matches one address family. */
export function ofFamily(family: keyof AddressPair): readonly Expression[] {
  return [meta(META.NFPROTO, R.A), compare(R.A, Buffer.from([NF_FAMILY[family]]))];
}

export function loadAddress(family: keyof AddressPair, offset: AddressOffset, register: number = R.A): Expression {
  return payload({ base: "network", offset: offset[family], length: lengthOf(family) }, register);
}

/** Translates to the address in A, and to the port in `portRegister` if there is one. */
export function nat(to: "source" | "destination", family: keyof AddressPair, portRegister?: number): Expression {
  return statements.translate({ to, family: NF_FAMILY[family], address: R.A, port: portRegister });
}

/** Matches an address in `subnet` (CIDR). The family must already have been matched. */
export function within(subnet: string, offset: AddressOffset): readonly Expression[] {
  return compareSubnet(subnet, offset, COMPARE.EQ);
}

/** The opposite of `within`. */
export function outside(subnet: string, offset: AddressOffset): readonly Expression[] {
  return compareSubnet(subnet, offset, COMPARE.NEQ);
}

/** Compares one of the packet's addresses. The family must already have been matched. */
export function isAddress(
  address: string,
  offset: AddressOffset,
  operator: number = COMPARE.EQ,
): readonly Expression[] {
  const bytes = ipBytes(address);
  return [loadAddress(bytes.length === 4 ? "v4" : "v6", offset), compare(R.A, bytes, operator)];
}

function compareSubnet(subnet: string, offset: AddressOffset, operator: number): readonly Expression[] {
  const range = networkOf(toIpRange(subnet));
  return [
    loadAddress(range.bits === 32 ? "v4" : "v6", offset),
    mask(R.A, toBytes(netmaskOf(range))),
    compare(R.A, toBytes(range), operator),
  ];
}

/**
 * Exempts two kinds of local IPv6 address from DNAT. The kernel drops replies to ::1 from other interfaces, so a relay
 * listens there instead. Link-local addresses are only valid on one link.
 */
export function dnatExemptions<Chain extends string>(chains: {
  readonly incoming: Chain;
  readonly own: Chain;
}): readonly TableRule<Chain>[] {
  const { incoming, own } = chains;
  const targets = [
    [own, "::1/128"],
    [own, "fe80::/10"],
    [incoming, "fe80::/10"],
  ] as const;
  return targets.map(([chain, subnet]) => ({
    chain,
    comment: `${subnet} is not led to tasks`,
    expressions: [...ofFamily("v6"), ...within(subnet, DESTINATION), statements.returned()],
  }));
}

/** Deletes a table, whether or not it exists. */
export function dropTable(table: TableName): readonly Message[] {
  return [nftables.addTable(table), nftables.deleteTable(table)];
}

/** Leaves the table empty, whether or not it exists. */
export function resetTable(table: TableName): readonly Message[] {
  return [...dropTable(table), nftables.addTable(table)];
}

export function asMessage(table: TableName): (rule: TableRule) => Message {
  return ({ chain, comment, expressions: list }) =>
    nftables.addRule({ ...table, chain }, { comment, expressions: list });
}

export function ruleText(rule: Pick<TableRule, "chain" | "comment">): string {
  return `${rule.chain}: ${rule.comment}`;
}

/** Encodes a published port as a map key. */
export function elementKey({ port, protocol }: Pick<MeshPort, "port" | "protocol">): Buffer {
  return Buffer.concat([Buffer.from([PROTOCOL_NUMBER[protocol], 0, 0, 0]), u16be(port), Buffer.alloc(2)]);
}

/** Encodes a DNAT target as a map value. */
export function dnatTargetBytes({ address, port }: { readonly address: string; readonly port: number }): Buffer {
  return Buffer.concat([ipBytes(address), u16be(port), Buffer.alloc(2)]);
}

export function lengthOf(family: keyof AddressPair): number {
  return family === "v4" ? 4 : 16;
}

/** Compares as sets, because a dump can repeat an element if the list grows while it is read. */
export function sameTexts(found: readonly string[], wanted: readonly string[]): boolean {
  const all = new Set(found);
  return all.size === new Set(wanted).size && wanted.every((each) => all.has(each));
}

export function ofProtocol(number: number): readonly Expression[] {
  return [meta(META.L4PROTO, R.A), compare(R.A, Buffer.from([number]))];
}

export function toPort(port: number): readonly Expression[] {
  return [payload({ base: "transport", offset: 2, length: 2 }, R.A), compare(R.A, u16be(port))];
}

/** `direction` is a DIRECTION value. */
export function inDirection(direction: number): readonly Expression[] {
  return [conntrack(CT.DIRECTION, R.A), compare(R.A, Buffer.from([direction]))];
}
