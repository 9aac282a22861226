// Builds the nftables table in a container's namespace that lets it send only with its own addresses. The chains are on
// each interface's egress hook, which also sees packet sockets, and macvlan interfaces that have no port on the host.
// Pure.

import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { familyOf, ipBytes } from "../../../proto/base/ip.ts";
import { METADATA_SUBNETS } from "../../../proto/model/network/metadata.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import {
  DESTINATION,
  type Expression,
  type Message,
  R,
  type TableName,
  hostU32,
  ofProtocol,
  toPort,
  within,
} from "../rule-helpers.ts";

const { COMPARE, META, VERDICT, compare, mask, meta, payload, verdict } = expressions;
const [ACCEPT, DROP] = [verdict(VERDICT.ACCEPT), verdict(VERDICT.DROP)];

export const SOURCE_TABLE: TableName = { family: nftablesSets.FAMILY_NETDEV, table: "tsswarm-sources" };
/** Accepts the container's addresses on all of its networks, because Linux sends from any of them on any interface. */
const OWN = "own";
/** Empty if the container may reach metadata services. */
const METADATA = "metadata";
const TCP_FLAGS = { at: 13, syn: 0x02, ack: 0x10 } as const;
const ETHER_TYPE = { v4: [0x08, 0x00], arp: [0x08, 0x06], wakeOnLan: [0x08, 0x42], v6: [0x86, 0xdd] } as const;
/** Offsets from the start of the IPv4, ARP or IPv6 header. */
const AT = { v4: 12, arpSender: 14, nextHeader: 6, hopLimit: 7, v6: 8, icmpType: 40, target: 48 } as const;
const ICMP_V6 = 58;
const ND = { ROUTER_ADVERTISEMENT: 134, NEIGHBOR_ADVERTISEMENT: 136, REDIRECT: 137 } as const;
/** Hop-by-hop, routing and destination options. Linux ignores neighbor discovery in fragments. */
const EXTENSION_HEADERS = [0, 43, 60] as const;

export interface FilteredInterface {
  readonly name: string;
  readonly index: number;
  readonly mac: string;
  /** Without prefix lengths. */
  readonly addresses: readonly string[];
  /** On a physical network, whose routers may give it further IPv6 addresses. */
  readonly isOnLan?: boolean;
}

type Rule = readonly Expression[];

/** Creates the table if needed, and sets the addresses that the container has on any interface. */
export function ownAddressMessages(addresses: readonly string[]): readonly Message[] {
  // Address probes and multicast reports have no source.
  const rules = [...[...addresses, "0.0.0.0", "::"].flatMap(acceptFrom), [...ofType("wakeOnLan"), ACCEPT], [DROP]];
  return [nftables.addTable(SOURCE_TABLE), ...chainMessages(OWN, rules)];
}

/** Blocks metadata services on physical networks, whose traffic the host's block does not see. */
export function metadataBlockMessages(): readonly Message[] {
  const [tcp, udp] = [ofProtocol(PROTOCOL_NUMBER.tcp), ofProtocol(PROTOCOL_NUMBER.udp)];
  // This hook has no connection tracking, so TCP's flags tell the answers to health probes from new connections.
  const isAnswer = [
    payload({ base: "transport", offset: TCP_FLAGS.at, length: 1 }, R.A),
    mask(R.A, Buffer.from([TCP_FLAGS.syn | TCP_FLAGS.ack])),
    compare(R.A, Buffer.from([TCP_FLAGS.syn]), COMPARE.NEQ),
  ];
  const open = [
    [...tcp, ...isAnswer],
    [...tcp, ...toPort(53)],
    [...udp, ...toPort(53)],
    [...udp, ...toPort(123)],
  ];
  const to = (subnet: string): Rule => [...ofType(familyOf(subnet)), ...within(subnet, DESTINATION)];
  return [
    ...chainMessages("cloud", [...open.map((rule) => [...rule, statements.returned()]), [DROP]]),
    ...chainMessages(
      METADATA,
      METADATA_SUBNETS.map((subnet) => [...to(subnet), statements.jump("cloud")]),
    ),
  ];
}

export function interfaceMessages({
  addresses,
  index,
  isOnLan = false,
  mac,
  name,
}: FilteredInterface): readonly Message[] {
  const macBytes = Buffer.from(mac.replaceAll(":", ""), "hex");
  const v6 = [...addresses.filter((each) => each.includes(":")), linkLocalOf(macBytes)];
  const icmp = (type: number): Rule => [...has(AT.nextHeader, [ICMP_V6]), ...has(AT.icmpType, [type])];
  const advertised = icmp(ND.NEIGHBOR_ADVERTISEMENT);
  const neighbors = [
    ...v6.map((address) => [...advertised, ...has(AT.target, ipBytes(address)), statements.returned()]),
    [...advertised, DROP],
  ];
  const discovery = [
    // Behind these, the rules below would not find the message's type.
    ...EXTENSION_HEADERS.map((header) => [...has(AT.nextHeader, [header]), DROP]),
    [...icmp(ND.ROUTER_ADVERTISEMENT), DROP],
    [...icmp(ND.REDIRECT), DROP],
    ...(isOnLan ? [] : neighbors),
  ];
  const isNot = (number: number): Expression => compare(R.A, hostU32(number), COMPARE.NEQ);
  const egress = [
    // Newer kernels apply the chain to a later interface of this name, for which 0.4.0 would not rewrite it after a
    // rollback. Linux 5.16 reports no index here.
    [meta(META.OIF, R.A), isNot(0), isNot(index), ACCEPT],
    [payload({ base: "link", offset: 6, length: 6 }, R.A), compare(R.A, macBytes, COMPARE.NEQ), DROP],
    ...(isOnLan ? [[statements.jump(METADATA)]] : []),
    ...addresses.filter((each) => !each.includes(":")).flatMap(acceptFrom),
    // Receivers accept neighbor discovery only with this hop limit.
    [...ofType("v6"), ...has(AT.hopLimit, [255]), statements.jump(`nd/${name}`)],
    ...(isOnLan ? [[...ofType("v6"), ACCEPT]] : v6.flatMap(acceptFrom)),
    [statements.goto(OWN)],
  ];
  return [
    ...(isOnLan ? [nftablesSets.addChain({ ...SOURCE_TABLE, chain: METADATA })] : []),
    ...chainMessages(`nd/${name}`, discovery),
    ...chainMessages(`egress/${name}`, egress, name),
  ];
}

function chainMessages(name: string, rules: readonly Rule[], device?: string): readonly Message[] {
  const chain = { ...SOURCE_TABLE, chain: name };
  const hook = nftablesSets.DEVICE_HOOK.EGRESS;
  return [
    device === undefined ? nftablesSets.addChain(chain) : nftablesSets.addDeviceChain(chain, { hook, device }),
    nftablesSets.flushChain(chain),
    ...rules.map((rule) => nftables.addRule(chain, { expressions: rule })),
  ];
}

function acceptFrom(address: string): readonly Rule[] {
  const from = (type: keyof typeof ETHER_TYPE, at: number): Rule => [
    ...ofType(type),
    ...has(at, ipBytes(address)),
    ACCEPT,
  ];
  return address.includes(":") ? [from("v6", AT.v6)] : [from("v4", AT.v4), from("arp", AT.arpSender)];
}

/** A packet socket sets the protocol apart from the frame, and the kernel locates the network header by the former. */
function ofType(type: keyof typeof ETHER_TYPE): Rule {
  const isType = compare(R.A, Buffer.from(ETHER_TYPE[type]));
  return [meta(META.PROTOCOL, R.A), isType, payload({ base: "link", offset: 12, length: 2 }, R.A), isType];
}

function has(offset: number, bytes: Uint8Array | readonly number[]): Rule {
  return [payload({ base: "network", offset, length: bytes.length }, R.A), compare(R.A, Buffer.from(bytes))];
}

/** The address that the kernel derives from a MAC (EUI-64). */
function linkLocalOf(mac: Buffer): string {
  const word = (at: number): number => mac.readUInt16BE(at);
  const words = [word(0) ^ 0x200, word(2) | 0xff, 0xfe00 | (word(2) & 0xff), word(4)];
  return `fe80::${words.map((each) => each.toString(16)).join(":")}`;
}
