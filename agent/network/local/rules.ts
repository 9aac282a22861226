// Builds the netlink messages for the nftables tables of local networks, one per address family. Each network gets the
// same rules as the default bridge. Pure.

import { expressions, interfaceName, nftables } from "../../../native/index.ts";
import { familyOf } from "../../../proto/base/ip.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { LOOPBACK, portMaps, portRules } from "../bridge/port-maps.ts";
import { CHAINS, type Family, MASQUERADE_COMMENT, tableRules } from "../bridge/rules.ts";
import {
  ESTABLISHED,
  type Message,
  R,
  SOURCE,
  type TableName,
  type TableRule,
  asMessage,
  resetTable,
  within,
} from "../rule-helpers.ts";
import { OPTION, bridgeOf, isOff } from "./network.ts";

const { COMPARE, META, VERDICT, compare, meta, verdict } = expressions;
const TABLE = "tsswarm-machine";
export const LOCAL_TABLES: Readonly<Record<Family, TableName>> = {
  v4: { family: nftables.FAMILY.IPV4, table: TABLE },
  v6: { family: nftables.FAMILY.IPV6, table: TABLE },
};

export function localRules(family: Family, networks: readonly NetworkEntry[]): readonly TableRule[] {
  return [
    ...portRules(family),
    {
      chain: "forward",
      comment: "what was let through goes on",
      expressions: [...ESTABLISHED, verdict(VERDICT.ACCEPT)],
    },
    ...networks.flatMap((network) => networkRules(family, network)),
  ];
}

function networkRules(family: Family, network: NetworkEntry): readonly TableRule[] {
  const subnet = network.subnets.find((each) => familyOf(each) === family);
  if (subnet === undefined) return [];
  const bridge = bridgeOf(network);
  const from = [meta(META.IIFNAME, R.A), compare(R.A, interfaceName(bridge))];
  const leaves = [meta(META.OIFNAME, R.A), compare(R.A, interfaceName(bridge), COMPARE.NEQ)];
  const gateway = network.gateways.find((each) => familyOf(each) === family);
  const drop = verdict(VERDICT.DROP);
  const isMasqueraded = !network.internal && !isOff(network.options[OPTION.masquerade]);
  const rules: TableRule[] = tableRules({ bridge, family, subnet, gateway, allowsRouters: true }).filter(
    ({ chain, comment }) =>
      chain !== "prerouting" && chain !== "output" && (isMasqueraded || comment !== MASQUERADE_COMMENT),
  );
  if (network.internal)
    rules.push({ chain: "forward", comment: "no way out", expressions: [...from, ...leaves, drop] });
  if (family === "v4")
    rules.push({
      chain: "guard",
      comment: "no container is 127.0.0.0/8",
      expressions: [...from, ...within(LOOPBACK, SOURCE), drop],
    });
  return rules.map((rule) => ({ ...rule, comment: `${bridge}: ${rule.comment}` }));
}

/** Recreates the table with no ports. */
export function localTable(family: Family, networks: readonly NetworkEntry[]): readonly Message[] {
  const table = LOCAL_TABLES[family];
  return [
    ...resetTable(table),
    ...portMaps(table, family),
    ...Object.entries(CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...table, chain }, base)),
    ...localRules(family, networks).map(asMessage(table)),
  ];
}
