// Builds the netlink messages for the default bridge's nftables tables, one per address family: the published
// ports, masquerading for outbound traffic, and accept rules for the host's firewall. Pure.

import { expressions, interfaceName, nftables } from "../../../native/index.ts";
import { bridgeAddresses } from "./addresses.ts";
import type { AddressPair } from "../mesh/plan.ts";
import {
  DESTINATION,
  type Expression,
  type Message,
  PRIORITY,
  PUBLISH_PRIORITY,
  R,
  SOURCE,
  TO_OWN_ADDRESS,
  TRANSLATED,
  type TableName,
  type TableRule,
  UNSOLICITED,
  WRONG_INTERFACE,
  asMessage,
  dropTable,
  isAddress,
  matchInterface,
  outside,
  within,
} from "../rule-helpers.ts";
import { LOOPBACK, type PortElement, portMaps, portMessages, portRules } from "./port-maps.ts";

export type Family = keyof AddressPair;

const TABLE = "tsswarm";
export const TABLES: Readonly<Record<Family, TableName>> = {
  v4: { family: nftables.FAMILY.IPV4, table: TABLE },
  v6: { family: nftables.FAMILY.IPV6, table: TABLE },
};
/** The comment that identifies our rules in the host's chains. */
export const MARK = "tsswarm: containers of this node";

/** The device group of the host ends of tasks' veths, which tells them from those of standalone containers. */
export const TASK_GROUP = 7_877;

export const MASQUERADE_COMMENT = "the way out";

const { compare, masquerade, meta, verdict } = expressions;
const { COMPARE, META, VERDICT } = expressions;

type Chain = "guard" | "forward" | "prerouting" | "output" | "postrouting";

export const CHAINS: Readonly<Record<Chain, Parameters<typeof nftables.addBaseChain>[1]>> = {
  guard: { type: "filter", hook: nftables.HOOK.PREROUTING, priority: PRIORITY.RAW },
  forward: { type: "filter", hook: nftables.HOOK.FORWARD, priority: PRIORITY.FILTER },
  prerouting: { type: "nat", hook: nftables.HOOK.PREROUTING, priority: PUBLISH_PRIORITY },
  output: { type: "nat", hook: nftables.HOOK.OUTPUT, priority: PUBLISH_PRIORITY },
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
    ...portRules(family),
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
    : common;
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
    ...portMessages(TABLES, "add", elements),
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
    ...portMaps(table, family),
    ...Object.entries(CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...table, chain }, base)),
    ...tableRules(options).map(asMessage(table)),
  ];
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
