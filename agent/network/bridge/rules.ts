// Builds the netlink messages for the default bridge's nftables tables, one per address family: a map with one element
// per published port, masquerading for outbound traffic, and accept rules for the host's firewall. Pure.

import { type MapElement, expressions, interfaceName, nftables, nftablesSets } from "../../../native/index.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { protocolName } from "../../../proto/model/network/port.ts";
import { bridgeAddresses } from "./addresses.ts";
import type { AddressPair } from "../mesh/plan.ts";
import {
  DESTINATION,
  type Expression,
  type Message,
  PRIORITY,
  R,
  SOURCE,
  TO_OWN_ADDRESS,
  TO_OWN_PORT,
  TRANSLATED,
  type TableName,
  type TableRule,
  UNSOLICITED,
  WRONG_INTERFACE,
  asMessage,
  dnatExemptions,
  dnatTargetBytes,
  dropTable,
  elementKey,
  isAddress,
  lengthOf,
  matchInterface,
  nat,
  outside,
  within,
} from "../rule-helpers.ts";

export type Family = keyof AddressPair;

const TABLE = "tsswarm";
export const TABLES: Readonly<Record<Family, TableName>> = {
  v4: { family: nftables.FAMILY.IPV4, table: TABLE },
  v6: { family: nftables.FAMILY.IPV6, table: TABLE },
};
export const PORTS: Readonly<Record<Family, nftablesSets.SetName>> = {
  v4: { ...TABLES.v4, set: "ports" },
  v6: { ...TABLES.v6, set: "ports" },
};
/** The comment that identifies our rules in the host's chains. */
export const MARK = "tsswarm: containers of this node";

/** The device group of the host ends of tasks' veths, which tells them from those of standalone containers. */
export const TASK_GROUP = 7_877;

const { TYPE } = nftablesSets;
const KEY_TYPE = (TYPE.PROTOCOL << 6) | TYPE.SERVICE;
const DATA_TYPE = { v4: (TYPE.IPV4 << 6) | TYPE.SERVICE, v6: (TYPE.IPV6 << 6) | TYPE.SERVICE } as const;
export const MASQUERADE_COMMENT = "the way out";
export const LOOPBACK = "127.0.0.0/8";

const { compare, lookup, masquerade, meta, verdict } = expressions;
const { COMPARE, META, VERDICT } = expressions;

type Chain = "guard" | "forward" | "prerouting" | "output" | "postrouting";

export const CHAINS: Readonly<Record<Chain, Parameters<typeof nftables.addBaseChain>[1]>> = {
  guard: { type: "filter", hook: nftables.HOOK.PREROUTING, priority: PRIORITY.RAW },
  forward: { type: "filter", hook: nftables.HOOK.FORWARD, priority: PRIORITY.FILTER },
  prerouting: { type: "nat", hook: nftables.HOOK.PREROUTING, priority: PRIORITY.DSTNAT },
  output: { type: "nat", hook: nftables.HOOK.OUTPUT, priority: PRIORITY.DSTNAT },
  postrouting: { type: "nat", hook: nftables.HOOK.POSTROUTING, priority: PRIORITY.SRCNAT },
};

/** In CIDR notation. */
export interface Subnets {
  readonly v4: string;
  /** Undefined if the bridge has no IPv6. */
  readonly v6: string | undefined;
}

export interface TableOptions {
  readonly bridge: string;
  readonly family: Family;
  readonly subnet: string;
  /** Containers may send each other packets with any source address, as a router between two networks does. */
  readonly allowsRouters?: boolean;
  /** Defaults to the subnet's first address. */
  readonly gateway?: string | undefined;
}

/** Returns the rules of one family's table, in order within each chain. None is specific to a container. */
export function tableRules(options: TableOptions): readonly TableRule<Chain>[] {
  const { allowsRouters, bridge, family, subnet, gateway = bridgeAddresses(subnet)[0].address } = options;
  const name = interfaceName(bridge);
  const fromBridge = [meta(META.IIFNAME, R.A), compare(R.A, name)];
  const notFromBridge = [meta(META.IIFNAME, R.A), compare(R.A, name, COMPARE.NEQ)];
  const toBridge = [meta(META.OIFNAME, R.A), compare(R.A, name)];
  const notToBridge = [meta(META.OIFNAME, R.A), compare(R.A, name, COMPARE.NEQ)];
  const isV4 = family === "v4";
  const toPort = [...TO_OWN_PORT, ...toMappedPort(family, PORTS[family].set)];
  // A source outside the subnet is genuine if the host routes it to this bridge, as it does link-local addresses.
  const forged = [...fromBridge, ...outside(subnet, SOURCE), ...WRONG_INTERFACE];
  const guard = (comment: string, match: readonly Expression[]): TableRule<Chain> => ({
    chain: "guard",
    comment,
    expressions: [...match, verdict(VERDICT.DROP)],
  });
  const common: readonly TableRule<Chain>[] = [
    ...(allowsRouters === true
      ? [
          guard("forged source address, to another network", [...forged, ...outside(subnet, DESTINATION)]),
          guard("forged source address, to the host", [...forged, ...TO_OWN_ADDRESS]),
        ]
      : [guard("forged source address", forged)]),
    // The kernel itself drops IPv4 packets that claim one of the host's addresses.
    ...(isV4 ? [] : [guard("the gateway's address as the source", [...fromBridge, ...isAddress(gateway, SOURCE)])]),
    {
      chain: "forward",
      comment: "into a container: published ports and answers only",
      expressions: [...toBridge, ...notFromBridge, ...UNSOLICITED, verdict(VERDICT.DROP)],
    },
    { chain: "prerouting", comment: "published ports", expressions: toPort },
    { chain: "output", comment: "published ports, from this node", expressions: toPort },
    {
      chain: "postrouting",
      comment: MASQUERADE_COMMENT,
      expressions: [...within(subnet, SOURCE), ...notToBridge, masquerade()],
    },
    {
      chain: "postrouting",
      comment: "a container that calls a port of its own node",
      expressions: [...toBridge, ...within(subnet, SOURCE), ...TRANSLATED, masquerade()],
    },
  ];
  return isV4
    ? [
        guard("nobody reaches 127.0.0.0/8 from a container", [...fromBridge, ...within(LOOPBACK, DESTINATION)]),
        ...common,
        {
          chain: "postrouting",
          comment: "127.0.0.1 as the client of a published port",
          expressions: [...toBridge, ...within(LOOPBACK, SOURCE), ...TRANSLATED, masquerade()],
        },
      ]
    : [...dnatExemptions<Chain>({ incoming: "prerouting", own: "output" }), ...common];
}

/** DNATs a packet to the map's value for the key in the registers. */
export function toMappedPort(family: Family, map: string): readonly Expression[] {
  return [lookup({ name: map, from: R.A, to: R.A }), nat("destination", family, family === "v4" ? R.B : R.E)];
}

export function portMap(family: Family): Parameters<typeof nftablesSets.addMap>[1] {
  return {
    key: { type: KEY_TYPE, length: 8 },
    data: { type: DATA_TYPE[family], length: lengthOf(family) + 4 },
  };
}

/** Returns one transaction that recreates both tables with these ports. */
export function tableMessages(
  options: { readonly bridge: string; readonly subnets: Subnets },
  elements: readonly PortElement[],
): readonly Message[] {
  const { bridge, subnets } = options;
  return [
    ...dropTables(),
    ...familiesOf(subnets).flatMap(([family, subnet]) => familyTable({ bridge, family, subnet })),
    ...addPorts(elements),
  ];
}

/** Deletes both tables, whether or not they exist. */
export function dropTables(): readonly Message[] {
  return [...dropTable(TABLES.v4), ...dropTable(TABLES.v6)];
}

/** Returns the enabled address families with their subnets. */
export function familiesOf({ v4, v6 }: Subnets): readonly (readonly [Family, string])[] {
  return v6 === undefined
    ? [["v4", v4]]
    : [
        ["v4", v4],
        ["v6", v6],
      ];
}

function familyTable(options: TableOptions): readonly Message[] {
  const { family } = options;
  const table = TABLES[family];
  return [
    nftables.addTable(table),
    nftablesSets.addMap(PORTS[family], portMap(family)),
    ...Object.entries(CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...table, chain }, base)),
    ...tableRules(options).map(asMessage(table)),
  ];
}

export function addPorts(elements: readonly PortElement[]): readonly Message[] {
  return byFamily(elements).flatMap(([family, part]) => nftablesSets.addElements(PORTS[family], part));
}

/** A missing element fails the transaction. */
export function removePorts(elements: readonly PortElement[]): readonly Message[] {
  return byFamily(elements).flatMap(([family, part]) =>
    nftablesSets.deleteKeys(
      PORTS[family],
      part.map(({ key }) => key),
    ),
  );
}

function byFamily(elements: readonly PortElement[]): readonly (readonly [Family, readonly PortElement[]])[] {
  return [...Map.groupBy(elements, ({ family }) => family)];
}

/** An element of one family's port map. */
export interface PortElement extends MapElement {
  readonly family: Family;
}

/** Returns the map elements that publish a port, one per container address. */
export function portElements(port: PortConfig, { v4, v6 }: AddressPair): readonly PortElement[] {
  const key = elementKey({ protocol: protocolName(port.protocol), port: port.publishedPort });
  const element = (family: Family, address: string): PortElement => ({
    family,
    key,
    data: dnatTargetBytes({ address, port: port.targetPort }),
  });
  return v6 === undefined ? [element("v4", v4)] : [element("v4", v4), element("v6", v6)];
}

/**
 * Inserts rules that accept the interface's packets into a host chain, below the rule `after` or else at the top. Our
 * own table filters inbound traffic. The rules use only expressions that iptables can parse, because any other makes it
 * reject the whole table.
 */
export function passMessages(
  chain: nftables.ChainName,
  device: { readonly name: string; readonly mark: string },
  after?: Uint8Array,
): readonly Message[] {
  return [META.OIFNAME, META.IIFNAME].map((key) =>
    nftables.addRule(chain, {
      expressions: [...matchInterface(key, device.name), verdict(VERDICT.ACCEPT)],
      comment: device.mark,
      first: true,
      after,
    }),
  );
}

/** How many rules passMessages adds to a chain. */
export const PASS_RULES = 2;
