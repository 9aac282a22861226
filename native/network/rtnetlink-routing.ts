// rtnetlink messages for IPv4 and IPv6 routes and policy routing rules. Pure. netlink.ts sends them.

import { type Attribute, FLAGS, type NetlinkMessage, type ReceivedMessage, decodeAttributes } from "./netlink-bytes.ts";
import { AF } from "./rtnetlink.ts";
import { ipBytes, ipText } from "../../proto/base/ip.ts";

const RTM = { NEWROUTE: 24, DELROUTE: 25, GETROUTE: 26, NEWRULE: 32, DELRULE: 33, GETRULE: 34 } as const;
const RTA = { DST: 1, OIF: 4, GATEWAY: 5, PRIORITY: 6, PREFSRC: 7, METRICS: 8, TABLE: 15 } as const;
const METRIC_MTU = 2;
const FRA = {
  DST: 1,
  SRC: 2,
  PRIORITY: 6,
  FWMARK: 10,
  SUPPRESS_PREFIXLEN: 14,
  TABLE: 15,
  FWMASK: 16,
  PROTOCOL: 21,
} as const;
const ROUTE_TYPE = { unicast: 1, local: 2, unreachable: 7 } as const;
const RULE_TO_TABLE = 1;
const FLAG_ONLINK = 4;
const PROTOCOL_KERNEL = 2;
const PROTOCOL_STATIC = 4;
const PROTOCOL_ANY = 0;
const SCOPE = { UNIVERSE: 0, LINK: 253, ANY: 255 } as const;
/** Byte offsets in the header. */
const HEADER = { PROTOCOL: 5, SCOPE: 6 } as const;
/** Marks a cached route, which is in no table. */
const FLAG_CLONED = 0x200;

export const MAIN_TABLE = 254;

interface Protection {
  /** Has the protocol "kernel". systemd-networkd deletes all other routes and rules that it did not add. */
  readonly isProtected?: boolean;
}

export interface Route extends Protection {
  /** In CIDR notation. "0.0.0.0/0" and "::/0" are the default routes. */
  readonly to: string;
  readonly via?: string;
  /** The outgoing interface. Absent only for unreachable routes. */
  readonly index?: number;
  /** Treat the next hop as directly connected, whatever its address. */
  readonly onlink?: boolean;
  /** The preferred source address for locally generated packets. */
  readonly source?: string;
  /** Defaults to the main table. */
  readonly table?: number;
  readonly metric?: number;
  /** Defaults to unicast. */
  readonly type?: keyof typeof ROUTE_TYPE;
}

/** Adds a route, replacing any with the same destination and metric. */
export function putRoute(route: Route): NetlinkMessage {
  return { type: RTM.NEWROUTE, flags: FLAGS.ACK | FLAGS.CREATE | FLAGS.REPLACE, ...routeBody(route) };
}

/** Deletes the route, whichever protocol added it. */
export function deleteRoute(route: Route): NetlinkMessage {
  const { header, attributes } = routeBody(route);
  const requested = Buffer.from(header);
  requested[HEADER.PROTOCOL] = PROTOCOL_ANY;
  requested[HEADER.SCOPE] = SCOPE.ANY;
  return { type: RTM.DELROUTE, flags: FLAGS.ACK, header: requested, attributes };
}

function routeBody(route: Route): Pick<NetlinkMessage, "header" | "attributes"> {
  const { family, bytes, prefix } = destination(route.to);
  const table = route.table ?? MAIN_TABLE;
  const type = ROUTE_TYPE[route.type ?? "unicast"];
  const isDirect = route.via === undefined && type === ROUTE_TYPE.unicast && family === AF.INET;
  const scope = isDirect ? SCOPE.LINK : SCOPE.UNIVERSE;
  const protocol = route.isProtected === true ? PROTOCOL_KERNEL : PROTOCOL_STATIC;
  const header = Buffer.from([family, prefix, 0, 0, Math.min(table, 255), protocol, scope, type, 0, 0, 0, 0]);
  header.writeUInt32LE(route.onlink === true ? FLAG_ONLINK : 0, 8);
  return {
    header,
    attributes: [
      [RTA.DST, prefix === 0 ? undefined : bytes],
      [RTA.GATEWAY, route.via === undefined ? undefined : ipBytes(route.via)],
      [RTA.OIF, route.index],
      [RTA.PREFSRC, route.source === undefined ? undefined : ipBytes(route.source)],
      [RTA.PRIORITY, route.metric],
      [RTA.TABLE, table],
    ],
  };
}

function destination(cidr: string): { readonly family: number; readonly bytes: Buffer; readonly prefix: number } {
  const [address = "", prefix] = cidr.split("/");
  const bytes = ipBytes(address);
  return { family: bytes.length === 16 ? AF.INET6 : AF.INET, bytes, prefix: Number(prefix ?? bytes.length * 8) };
}

export function dumpRoutes(family: number): NetlinkMessage {
  const header = Buffer.from([family, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
  return { type: RTM.GETROUTE, flags: FLAGS.DUMP, header, attributes: [] };
}

/** Looks up the route to an address. Fails if it is unreachable. */
export function lookUpRoute(address: string): NetlinkMessage {
  const { family, bytes, prefix } = destination(address);
  const header = Buffer.from([family, prefix, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
  return { type: RTM.GETROUTE, flags: FLAGS.ACK, header, attributes: [[RTA.DST, bytes]] };
}

export interface ChosenRoute {
  readonly index: number | undefined;
  /** Undefined if the destination is directly connected. */
  readonly via: string | undefined;
}

/** Parses a lookUpRoute reply. */
export function chosenRouteOf(messages: readonly ReceivedMessage[]): ChosenRoute | undefined {
  const reply = messages.find(({ type }) => type === RTM.NEWROUTE);
  if (reply === undefined) return undefined;
  const attributes = decodeAttributes(reply.payload.subarray(12));
  const gateway = attributes.get(RTA.GATEWAY);
  return { index: attributes.get(RTA.OIF)?.readUInt32LE(0), via: gateway === undefined ? undefined : ipText(gateway) };
}

/** Parses the route MTU or learned path MTU in bytes, if the reply has one. */
export function mtusOf(messages: readonly ReceivedMessage[]): readonly number[] {
  return messages.flatMap(({ type, payload }) => {
    const metrics = type === RTM.NEWROUTE ? decodeAttributes(payload.subarray(12)).get(RTA.METRICS) : undefined;
    return metrics === undefined ? [] : (decodeAttributes(metrics).get(METRIC_MTU)?.readUInt32LE(0) ?? []);
  });
}

export interface KnownRoute extends Required<Protection> {
  readonly to: string;
  readonly via: string | undefined;
  readonly index: number | undefined;
  readonly table: number;
  readonly metric: number;
  /** The kernel's route type: 1 is unicast, 7 is unreachable. */
  readonly type: number;
}

export function routesOf(messages: readonly ReceivedMessage[]): readonly KnownRoute[] {
  return messages.flatMap(({ type, payload }) => {
    if (type !== RTM.NEWROUTE || (payload.readUInt32LE(8) & FLAG_CLONED) !== 0) return [];
    const attributes = decodeAttributes(payload.subarray(12));
    const zero = Buffer.alloc(payload[0] === AF.INET6 ? 16 : 4);
    const gateway = attributes.get(RTA.GATEWAY);
    return {
      to: `${ipText(attributes.get(RTA.DST) ?? zero)}/${payload[1] ?? 0}`,
      via: gateway === undefined ? undefined : ipText(gateway),
      index: attributes.get(RTA.OIF)?.readUInt32LE(0),
      table: attributes.get(RTA.TABLE)?.readUInt32LE(0) ?? payload[4] ?? 0,
      metric: attributes.get(RTA.PRIORITY)?.readUInt32LE(0) ?? 0,
      type: payload[7] ?? 0,
      isProtected: payload[HEADER.PROTOCOL] === PROTOCOL_KERNEL,
    };
  });
}

export interface Rule extends Protection {
  readonly family: number;
  readonly priority: number;
  readonly table: number;
  /** Matches packets with this mark under `markMask`. */
  readonly mark?: number;
  readonly markMask?: number;
  /** Matches this source subnet (CIDR). */
  readonly from?: string;
  /** Matches this destination subnet (CIDR). */
  readonly to?: string;
  /** Goes on to the next rule if the table has only a default route for the packet. */
  readonly skipsDefaultRoute?: boolean;
}

/** Fails if the rule exists. */
export function addRule(rule: Rule): NetlinkMessage {
  return { type: RTM.NEWRULE, flags: FLAGS.ACK | FLAGS.CREATE | FLAGS.EXCL, ...ruleBody(rule) };
}

export function deleteRule(rule: Rule): NetlinkMessage {
  return { type: RTM.DELRULE, flags: FLAGS.ACK, ...ruleBody(rule) };
}

function ruleBody(rule: Rule): Pick<NetlinkMessage, "header" | "attributes"> {
  const source = rule.from === undefined ? undefined : destination(rule.from);
  const target = rule.to === undefined ? undefined : destination(rule.to);
  const table = Math.min(rule.table, 255);
  const attributes: readonly Attribute[] = [
    [FRA.DST, target?.bytes],
    [FRA.SRC, source?.bytes],
    [FRA.PRIORITY, rule.priority],
    [FRA.FWMARK, rule.mark],
    [FRA.FWMASK, rule.markMask],
    [FRA.SUPPRESS_PREFIXLEN, rule.skipsDefaultRoute === true ? 0 : undefined],
    [FRA.TABLE, rule.table],
    [FRA.PROTOCOL, rule.isProtected === true ? Buffer.from([PROTOCOL_KERNEL]) : undefined],
  ];
  const prefixes = [target?.prefix ?? 0, source?.prefix ?? 0];
  const header = Buffer.from([rule.family, ...prefixes, 0, table, 0, 0, RULE_TO_TABLE, 0, 0, 0, 0]);
  return { header, attributes };
}

export function dumpRules(family: number): NetlinkMessage {
  const header = Buffer.from([family, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
  return { type: RTM.GETRULE, flags: FLAGS.DUMP, header, attributes: [] };
}

export interface KnownRule extends Required<Protection> {
  readonly priority: number;
  readonly table: number;
  readonly mark: number;
  readonly markMask: number;
}

export function rulesOf(messages: readonly ReceivedMessage[]): readonly KnownRule[] {
  return messages
    .filter(({ type }) => type === RTM.NEWRULE)
    .map(({ payload }) => {
      const attributes = decodeAttributes(payload.subarray(12));
      const number = (key: number): number => attributes.get(key)?.readUInt32LE(0) ?? 0;
      return {
        priority: number(FRA.PRIORITY),
        table: attributes.get(FRA.TABLE)?.readUInt32LE(0) ?? payload[4] ?? 0,
        mark: number(FRA.FWMARK),
        markMask: number(FRA.FWMASK),
        isProtected: attributes.get(FRA.PROTOCOL)?.[0] === PROTOCOL_KERNEL,
      };
    });
}
