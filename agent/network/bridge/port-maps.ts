// The nftables maps and rules that publish containers' ports on the host. Each table has one map for ports on all
// addresses, and one for ports on a single address. Pure.

import { type MapElement, expressions, nftablesSets, statements } from "../../../native/index.ts";
import { familyOf, ipBytes } from "../../../proto/base/ip.ts";
import { protocolName } from "../../../proto/model/network/port.ts";
import type { ContainerPort } from "../flows/port-flows.ts";
import type { AddressPair } from "../mesh/plan.ts";
import {
  DESTINATION,
  type Expression,
  type Message,
  R,
  TO_OWN_PORT,
  type TableName,
  type TableRule,
  dnatExemptions,
  dnatTargetBytes,
  elementKey,
  lengthOf,
  loadAddress,
  nat,
  within,
} from "../rule-helpers.ts";

type Family = keyof AddressPair;
type Chain = "prerouting" | "output";

export const LOOPBACK = "127.0.0.0/8";
export const MAPS = ["bound", "ports"] as const;

export interface PortElement extends MapElement {
  readonly family: Family;
  readonly map: (typeof MAPS)[number];
}

export function isEverywhere(hostIp: string): boolean {
  return hostIp === "0.0.0.0" || hostIp === "::";
}

export function portMaps(table: TableName, family: Family): readonly Message[] {
  const { IPV4, IPV6, PROTOCOL, SERVICE } = nftablesSets.TYPE;
  const address = family === "v4" ? IPV4 : IPV6;
  const key = { type: (PROTOCOL << 6) | SERVICE, length: 8 };
  const withAddress = { type: (key.type << 6) | address, length: key.length + lengthOf(family) };
  const data = { type: (address << 6) | SERVICE, length: lengthOf(family) + 4 };
  return [
    nftablesSets.addMap({ ...table, set: "ports" }, { key, data }),
    nftablesSets.addMap({ ...table, set: "bound" }, { key: withAddress, data }),
  ];
}

export function portRules(family: Family): readonly TableRule<Chain>[] {
  const translate = (name: PortElement["map"]): readonly Expression[] => [
    expressions.lookup({ name, from: R.A, to: R.A }),
    nat("destination", family, family === "v4" ? R.B : R.E),
  ];
  const address = loadAddress(family, DESTINATION, R.B + 1);
  // DNAT comes before the kernel's own check, so a neighbor could otherwise reach these ports.
  const loopback: TableRule<Chain> = {
    chain: "prerouting",
    comment: "ports on 127.0.0.0/8 are for this machine alone",
    expressions: [...within(LOOPBACK, DESTINATION), statements.returned()],
  };
  return [
    ...(family === "v4" ? [loopback] : dnatExemptions<Chain>({ incoming: "prerouting", own: "output" })),
    ...(["prerouting", "output"] as const).flatMap((chain) => [
      { chain, comment: "ports on one address", expressions: [...TO_OWN_PORT, address, ...translate("bound")] },
      { chain, comment: "published ports", expressions: [...TO_OWN_PORT, ...translate("ports")] },
    ]),
  ];
}

/** Maps the port to the container's first address of each family that it is published on. */
export function portElements({ addresses, hostIp, port }: ContainerPort): readonly PortElement[] {
  const key = elementKey({ protocol: protocolName(port.protocol), port: port.publishedPort });
  const families: readonly Family[] = hostIp === undefined ? ["v4", "v6"] : [familyOf(hostIp)];
  return families.flatMap((family): readonly PortElement[] => {
    const address = addresses.find((each) => familyOf(each) === family);
    if (address === undefined) return [];
    const data = dnatTargetBytes({ address, port: port.targetPort });
    if (hostIp === undefined || isEverywhere(hostIp)) return [{ family, map: "ports", key, data }];
    return [{ family, map: "bound", key: Buffer.concat([key, ipBytes(hostIp)]), data }];
  });
}

/** Deleting a missing element fails the transaction. */
export function portMessages(
  tables: Readonly<Record<Family, TableName>>,
  action: "add" | "delete",
  elements: readonly PortElement[],
): readonly Message[] {
  return [...Map.groupBy(elements, ({ family }) => family)].flatMap(([family, ofFamily]) =>
    [...Map.groupBy(ofFamily, ({ map }) => map)].flatMap(([set, part]) => {
      const name = { ...tables[family], set };
      const keys = part.map(({ key }) => key);
      return action === "add" ? nftablesSets.addElements(name, part) : nftablesSets.deleteKeys(name, keys);
    }),
  );
}
