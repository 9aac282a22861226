// The node's nf_tables tables, one a family: published ports in a map, so that publishing one is one element; the way out for containers;
// and the host's own firewall told to let our bridge pass. All as messages, pure.

import {
  type MapElement,
  expressions,
  interfaceName,
  nftables,
  nftablesSets,
  statements,
} from "../../../native/index.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { protocolName } from "../../../proto/model/port.ts";
import type { Pair } from "../mesh/mesh-plan.ts";
import {
  DESTINATION,
  type Expression,
  type Message,
  PRIORITY,
  R,
  SOURCE,
  TO_OWN_PORT,
  TRANSLATED,
  type TableName,
  type TableRule,
  UNASKED,
  dropTable,
  elementKey,
  lengthOf,
  notLedOn,
  placeBytes,
  within,
} from "../rule-parts.ts";

type ChainName = TableName & { readonly chain: string };
export type Family = keyof Pair;

const TABLE = "tsswarm";
export const TABLES: Readonly<Record<Family, TableName>> = {
  v4: { family: nftables.FAMILY.IPV4, table: TABLE },
  v6: { family: nftables.FAMILY.IPV6, table: TABLE },
};
export const PORTS: Readonly<Record<Family, TableName & { readonly map: string }>> = {
  v4: { ...TABLES.v4, map: "ports" },
  v6: { ...TABLES.v6, map: "ports" },
};
/** How our rules in the host's chains are known again. */
export const MARK = "tsswarm: containers of this node";

const { TYPE } = nftablesSets;
const KEY_TYPE = (TYPE.PROTOCOL << 6) | TYPE.SERVICE;
const DATA_TYPE = { v4: (TYPE.IPV4 << 6) | TYPE.SERVICE, v6: (TYPE.IPV6 << 6) | TYPE.SERVICE } as const;
const { NF_FAMILY } = statements;
export const WAY_OUT = "the way out";
export const LOOPBACK = "127.0.0.0/8";
const ELEMENTS_MAX = 1_000;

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

/** CIDR form. */
export interface Subnets {
  readonly v4: string;
  /** Absent: containers have no IPv6 by the bridge. */
  readonly v6: string | undefined;
}

export interface TableOptions {
  readonly bridge: string;
  readonly family: Family;
  readonly subnet: string;
}

/** The rules of the table of one family, chain by chain in their order. None of them is about one container. */
export function tableRules({ bridge, family, subnet }: TableOptions): readonly TableRule<Chain>[] {
  const name = interfaceName(bridge);
  const fromBridge = [meta(META.IIFNAME, R.A), compare(R.A, name)];
  const notFromBridge = [meta(META.IIFNAME, R.A), compare(R.A, name, COMPARE.NEQ)];
  const toBridge = [meta(META.OIFNAME, R.A), compare(R.A, name)];
  const notToBridge = [meta(META.OIFNAME, R.A), compare(R.A, name, COMPARE.NEQ)];
  const isV4 = family === "v4";
  const toPort = [...TO_OWN_PORT, ...toMappedPort(family, PORTS[family].map)];
  const common: readonly TableRule<Chain>[] = [
    {
      chain: "forward",
      comment: "into a container: published ports and answers only",
      expressions: [...toBridge, ...notFromBridge, ...UNASKED, verdict(VERDICT.DROP)],
    },
    { chain: "prerouting", comment: "published ports", expressions: toPort },
    { chain: "output", comment: "published ports, from this node", expressions: toPort },
    {
      chain: "postrouting",
      comment: WAY_OUT,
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
        {
          chain: "guard",
          comment: "nobody reaches 127.0.0.0/8 from a container",
          expressions: [...fromBridge, ...within(LOOPBACK, DESTINATION), verdict(VERDICT.DROP)],
        },
        ...common,
        {
          chain: "postrouting",
          comment: "127.0.0.1 as the client of a published port",
          expressions: [...toBridge, ...within(LOOPBACK, SOURCE), ...TRANSLATED, masquerade()],
        },
      ]
    : [...notLedOn<Chain>({ incoming: "prerouting", own: "output" }), ...common];
}

/** Leads a packet to where the map says for the key in the registers. */
export function toMappedPort(family: Family, map: string): readonly Expression[] {
  const place = family === "v4" ? { family: NF_FAMILY.IPV4, port: R.B } : { family: NF_FAMILY.IPV6, port: R.E };
  return [
    lookup({ name: map, from: R.A, to: R.A }),
    statements.translate({ to: "destination", address: R.A, ...place }),
  ];
}

export function portMap(family: Family): Parameters<typeof nftables.addMap>[1] {
  return {
    name: PORTS[family].map,
    key: { type: KEY_TYPE, length: 8 },
    data: { type: DATA_TYPE[family], length: lengthOf(family) + 4 },
  };
}

/** Both tables with these ports, made anew whatever there was; for one transaction. */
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

/** Takes both tables away, whether they are there or not. */
export function dropTables(): readonly Message[] {
  return [...dropTable(TABLES.v4), ...dropTable(TABLES.v6)];
}

/** The families that containers have, with their subnets. */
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
    nftables.addMap(table, portMap(family)),
    ...Object.entries(CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...table, chain }, base)),
    ...tableRules(options).map(({ chain, comment, expressions: list }) =>
      nftables.addRule({ ...table, chain }, { comment, expressions: list }),
    ),
  ];
}

export function addPorts(elements: readonly PortElement[]): readonly Message[] {
  return chunked(elements).map(([family, part]) => nftables.addElements(PORTS[family], part));
}

/** One that is not there fails the transaction. */
export function removePorts(elements: readonly PortElement[]): readonly Message[] {
  return chunked(elements).map(([family, part]) =>
    nftables.deleteElements(
      PORTS[family],
      part.map(({ key }) => key),
    ),
  );
}

/** An attribute holds at most 64 KiB, so many elements go in several messages. */
function chunked(elements: readonly PortElement[]): readonly (readonly [Family, readonly PortElement[]])[] {
  return (["v4", "v6"] as const).flatMap((family) => {
    const own = elements.filter((element) => element.family === family);
    const count = Math.ceil(own.length / ELEMENTS_MAX);
    return Array.from({ length: count }, (_, index) => {
      const from = index * ELEMENTS_MAX;
      return [family, own.slice(from, from + ELEMENTS_MAX)] as const;
    });
  });
}

/** An element of the map of one family. */
export interface PortElement extends MapElement {
  readonly family: Family;
}

/** The elements that publish a port of a container: one for each of its addresses. */
export function portElements(port: PortConfig, { v4, v6 }: Pair): readonly PortElement[] {
  const key = elementKey({ protocol: protocolName(port.protocol), port: port.publishedPort });
  const element = (family: Family, address: string): PortElement => ({
    family,
    key,
    data: placeBytes({ address, port: port.targetPort }),
  });
  return v6 === undefined ? [element("v4", v4)] : [element("v4", v4), element("v6", v6)];
}

/**
 * Rules at the head of a chain of the host that let our bridge's packets pass it; what comes in to containers is decided in our
 * own table. A name that ends with "+" stands for all devices whose names begin so, as iptables has it. Only what iptables can read too:
 * anything else in a table of its own makes it refuse the whole table.
 */
export function passMessages(
  chain: ChainName,
  device: { readonly name: string; readonly mark: string },
): readonly Message[] {
  const name = device.name.endsWith("+") ? Buffer.from(device.name.slice(0, -1)) : interfaceName(device.name);
  return [META.OIFNAME, META.IIFNAME].map((key) =>
    nftables.addRule(chain, {
      expressions: [meta(key, R.A), compare(R.A, name), verdict(VERDICT.ACCEPT)],
      comment: device.mark,
      first: true,
    }),
  );
}

/** How many rules passMessages adds to a chain. */
export const PASS_RULES = 2;
