// Builds the netlink messages for the nftables tables of local networks, one per address family. Each network gets the
// same rules as the default bridge. Published ports are in two maps, one for all addresses and one for specific
// addresses. Pure.

import {
  type MapElement,
  expressions,
  interfaceName,
  nftables,
  nftablesSets,
  statements,
} from "../../../native/index.ts";
import { familyOf, ipBytes } from "../../../proto/base/ip.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { protocolName } from "../../../proto/model/network/port.ts";
import {
  CHAINS,
  type Family,
  LOOPBACK,
  MASQUERADE_COMMENT,
  portMap,
  tableRules,
  toMappedPort,
} from "../bridge/rules.ts";
import {
  DESTINATION,
  ESTABLISHED,
  type Message,
  R,
  SOURCE,
  TO_OWN_PORT,
  type TableName,
  type TableRule,
  asMessage,
  dnatExemptions,
  dnatTargetBytes,
  elementKey,
  lengthOf,
  loadAddress,
  resetTable,
  within,
} from "../rule-helpers.ts";
import { type BoundPort, isEverywhere } from "./host-ports.ts";
import { OPTION, bridgeOf, isOff } from "./network.ts";

const { COMPARE, META, VERDICT, compare, meta, verdict } = expressions;
const TABLE = "tsswarm-machine";
export const LOCAL_TABLES: Readonly<Record<Family, TableName>> = {
  v4: { family: nftables.FAMILY.IPV4, table: TABLE },
  v6: { family: nftables.FAMILY.IPV6, table: TABLE },
};
export const MAPS = ["bound", "ports"] as const;

export interface PortMapping extends MapElement {
  readonly family: Family;
  readonly map: (typeof MAPS)[number];
}

export function localRules(family: Family, networks: readonly NetworkEntry[]): readonly TableRule[] {
  const address = loadAddress(family, DESTINATION, R.B + 1);
  const ports = ["prerouting", "output"].flatMap((chain) => [
    {
      chain,
      comment: "ports on one address",
      expressions: [...TO_OWN_PORT, address, ...toMappedPort(family, "bound")],
    },
    { chain, comment: "published ports", expressions: [...TO_OWN_PORT, ...toMappedPort(family, "ports")] },
  ]);
  const loopback = {
    chain: "prerouting",
    comment: "ports on 127.0.0.0/8 are for this machine alone",
    expressions: [...within(LOOPBACK, DESTINATION), statements.returned()],
  };
  return [
    ...(family === "v4" ? [loopback] : dnatExemptions({ incoming: "prerouting", own: "output" })),
    ...ports,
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
  const { data, key } = portMap(family);
  const { IPV4, IPV6 } = nftablesSets.TYPE;
  const withAddress = {
    type: (key.type << 6) | (family === "v4" ? IPV4 : IPV6),
    length: key.length + lengthOf(family),
  };
  return [
    ...resetTable(table),
    nftablesSets.addMap({ ...table, set: "ports" }, { key, data }),
    nftablesSets.addMap({ ...table, set: "bound" }, { key: withAddress, data }),
    ...Object.entries(CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...table, chain }, base)),
    ...localRules(family, networks).map(asMessage(table)),
  ];
}

/** Maps each port to the container address of the same family. `addresses` have no prefix lengths. */
export function portMappingsOf(ports: readonly BoundPort[], addresses: readonly string[]): readonly PortMapping[] {
  return ports.flatMap(({ hostIp, port }): PortMapping[] => {
    const family = familyOf(hostIp);
    const address = addresses.find((each) => familyOf(each) === family);
    if (address === undefined) return [];
    const key = elementKey({ protocol: protocolName(port.protocol), port: port.publishedPort });
    const data = dnatTargetBytes({ address, port: port.targetPort });
    if (isEverywhere(hostIp)) return [{ family, map: "ports", key, data }];
    return [{ family, map: "bound", key: Buffer.concat([key, ipBytes(hostIp)]), data }];
  });
}

export function portMappingMessages(action: "add" | "delete", mappings: readonly PortMapping[]): readonly Message[] {
  const messages: Message[] = [];
  for (const family of ["v4", "v6"] as const)
    for (const map of MAPS) {
      const name = { ...LOCAL_TABLES[family], set: map };
      const part = mappings.filter((mapping) => mapping.family === family && mapping.map === map);
      const keys = part.map(({ key }) => key);
      messages.push(...(action === "add" ? nftablesSets.addElements(name, part) : nftablesSets.deleteKeys(name, keys)));
    }
  return messages;
}
