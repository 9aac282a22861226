// Builds the nftables table that keeps containers from link-local addresses, where clouds serve a host's credentials.
// It filters before DNAT and routing, so it also covers an address that the host has or redirects. Pure.

import { expressions, nftables } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { MESH } from "../mesh/constants.ts";
import {
  DESTINATION,
  ESTABLISHED,
  type Expression,
  type Message,
  PRIORITY,
  type TableName,
  type TableRule,
  asMessage,
  dropTable,
  matchInterface,
  ofFamily,
  ofProtocol,
  resetTable,
  toPort,
  within,
} from "../rule-helpers.ts";

const { META, VERDICT, verdict } = expressions;

export const LINK_LOCAL_TABLE: TableName = { family: nftables.FAMILY.INET, table: "tsswarm-link-local" };
/** The host never routes fe80::/10. In IPv6, AWS, Google Cloud and Oracle Cloud use these unique local addresses. */
const BLOCKED = ["169.254.0.0/16", "fd00:ec2::/32", "fd20:ce::254/128", "fd00:c1::a9fe:a9fe/128"];
const DNS_PORT = 53;
const CHAIN = "prerouting";

/** `interfaces` lead to containers. A name that ends with "+" matches by prefix. */
export function linkLocalRules(interfaces: readonly string[]): readonly TableRule[] {
  if (interfaces.length === 0) return [];
  const accept = (comment: string, match: readonly Expression[]): TableRule => ({
    chain: CHAIN,
    comment,
    expressions: [...match, verdict(VERDICT.ACCEPT)],
  });
  return [
    accept("established connections", ESTABLISHED),
    accept("the routing mesh", to(`${MESH.host.v4}/32`)),
    ...(["udp", "tcp"] as const).map((protocol) =>
      accept(`DNS over ${protocol}`, [...ofProtocol(PROTOCOL_NUMBER[protocol]), ...toPort(DNS_PORT)]),
    ),
    ...interfaces.flatMap((name) =>
      BLOCKED.map((subnet) => ({
        chain: CHAIN,
        comment: `from ${name} to ${subnet}`,
        expressions: [...matchInterface(META.IIFNAME, name), ...to(subnet), verdict(VERDICT.DROP)],
      })),
    ),
  ];
}

/** Returns one transaction that recreates the table, or deletes it if there are no rules. */
export function linkLocalMessages(rules: readonly TableRule[]): readonly Message[] {
  if (rules.length === 0) return dropTable(LINK_LOCAL_TABLE);
  const base = { type: "filter", hook: nftables.HOOK.PREROUTING, priority: PRIORITY.MANGLE } as const;
  return [
    ...resetTable(LINK_LOCAL_TABLE),
    nftables.addBaseChain({ ...LINK_LOCAL_TABLE, chain: CHAIN }, base),
    ...rules.map(asMessage(LINK_LOCAL_TABLE)),
  ];
}

function to(subnet: string): readonly Expression[] {
  return [...ofFamily(subnet.includes(":") ? "v6" : "v4"), ...within(subnet, DESTINATION)];
}
