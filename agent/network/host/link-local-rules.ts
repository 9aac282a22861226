// Builds the nftables table that keeps containers from the addresses where clouds serve a host's credentials. It
// filters before DNAT and routing, so it also covers an address that the host has or redirects. Pure.

import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { familyOf } from "../../../proto/base/ip.ts";
import { METADATA_SUBNETS } from "../../../proto/model/network/metadata.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import type { Family } from "../bridge/rules.ts";
import { MESH } from "../mesh/constants.ts";
import {
  DESTINATION,
  ESTABLISHED,
  type Expression,
  type Message,
  PRIORITY,
  R,
  SOURCE,
  type TableName,
  type TableRule,
  asMessage,
  lengthOf,
  loadAddress,
  matchInterface,
  ofFamily,
  ofProtocol,
  resetTable,
  toPort,
  within,
} from "../rule-helpers.ts";

const { META, VERDICT, verdict } = expressions;

export const LINK_LOCAL_TABLE: TableName = { family: nftables.FAMILY.INET, table: "tsswarm-link-local" };
export const FAMILIES: readonly Family[] = ["v4", "v6"];
/** Clouds serve DNS and NTP from the same addresses. */
const OPEN_PORTS = ["udp/53", "tcp/53", "udp/123"] as const;
/** Longer than the interval at which the daemon collects them. */
const REJECTED = { forMs: 60_000, max: 4_096 } as const;
const ACCEPT = verdict(VERDICT.ACCEPT);

/** The source addresses that have the exception, or whose connections were rejected lately. */
export function sourceSet(kind: "allowed" | "rejected", family: Family): nftablesSets.SetName {
  return { ...LINK_LOCAL_TABLE, set: `${kind}-${family}` };
}

/** `interfaces` lead to containers. A name that ends with "+" matches by prefix. */
export function linkLocalRules(interfaces: readonly string[]): readonly TableRule[] {
  const source = (family: Family): readonly Expression[] => [...ofFamily(family), loadAddress(family, SOURCE)];
  const set = (...key: Parameters<typeof sourceSet>) => ({ name: sourceSet(...key).set, from: R.A });
  return [
    // This includes the answers to a load balancer's health probes, which come from these addresses.
    rule("prerouting", "established connections", [...ESTABLISHED, ACCEPT]),
    ...METADATA_SUBNETS.map((subnet) => rule("prerouting", `to ${subnet}`, [...to(subnet), statements.goto("cloud")])),
    rule("cloud", "the routing mesh", [...to(`${MESH.host.v4}/32`), ACCEPT]),
    ...OPEN_PORTS.map((port) =>
      rule("cloud", `DNS and NTP, ${port}`, [
        ...ofProtocol(PROTOCOL_NUMBER[port.startsWith("udp") ? "udp" : "tcp"]),
        ...toPort(Number(port.slice(4))),
        ACCEPT,
      ]),
    ),
    ...FAMILIES.map((family) =>
      rule("cloud", `--allow-metadata, ${family}`, [
        ...source(family),
        statements.inSet(set("allowed", family)),
        ACCEPT,
      ]),
    ),
    ...interfaces.map((name) =>
      rule("cloud", `from ${name}`, [...matchInterface(META.IIFNAME, name), statements.goto("blocked")]),
    ),
    ...FAMILIES.map((family) =>
      rule("blocked", `note the source, ${family}`, [...source(family), statements.addToSet(set("rejected", family))]),
    ),
    rule("blocked", "reset", [...ofProtocol(PROTOCOL_NUMBER.tcp), statements.reject("tcpReset")]),
    rule("blocked", "reject", [statements.reject("unreachable")]),
  ];
}

/** Returns the messages that recreate the table, with empty sets. */
export function linkLocalMessages(rules: readonly TableRule[]): readonly Message[] {
  const base = { type: "filter", hook: nftables.HOOK.PREROUTING, priority: PRIORITY.MANGLE } as const;
  return [
    ...resetTable(LINK_LOCAL_TABLE),
    ...FAMILIES.flatMap((family) => {
      const key = { type: nftablesSets.TYPE[family === "v4" ? "IPV4" : "IPV6"], length: lengthOf(family) };
      return [
        nftablesSets.addSet(sourceSet("allowed", family), key),
        nftablesSets.addCache(sourceSet("rejected", family), { ...key, ...REJECTED }),
      ];
    }),
    nftables.addBaseChain({ ...LINK_LOCAL_TABLE, chain: "prerouting" }, base),
    ...["cloud", "blocked"].map((chain) => nftablesSets.addChain({ ...LINK_LOCAL_TABLE, chain })),
    ...rules.map(asMessage(LINK_LOCAL_TABLE)),
  ];
}

function rule(chain: string, comment: string, list: readonly Expression[]): TableRule {
  return { chain, comment, expressions: list };
}

function to(subnet: string): readonly Expression[] {
  return [...ofFamily(familyOf(subnet)), ...within(subnet, DESTINATION)];
}
