// Builds the mesh's nftables rules for the host namespace. They DNAT published ports to tasks, SNAT only sources that
// are not routable from other nodes, and accept VXLAN packets only from cluster nodes. Each published port has its own
// chain, and everything else is static. Pure.

import { expressions, interfaceName, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { DATA_PATH_CHAINS, type DataPathOptions, dataPathRules } from "./data-path-rules.ts";
import { MESH } from "./constants.ts";
import { type MeshPlan, type MeshPort, type AddressPair, portKey } from "./plan.ts";
import {
  DESTINATION,
  type Message,
  PRIORITY,
  PUBLISH_PRIORITY,
  R,
  SOURCE,
  TO_OWN_PORT,
  TRANSLATED,
  type TableName,
  type TableRule,
  UNSOLICITED,
  asMessage,
  dnatExemptions,
  dnatTargetBytes,
  elementKey,
  hostU32,
  inDirection,
  isAddress,
  lengthOf,
  loadAddress,
  nat,
  ofFamily,
  ofProtocol,
  resetTable,
  ruleText,
  toPort,
  within,
} from "../rule-helpers.ts";
import { synTimeoutRule } from "../syn-timeout.ts";

export type SetName = nftablesSets.SetName;
type BaseChain = Parameters<typeof nftables.addBaseChain>[1];

const { HOOK } = nftables;
const { TYPE } = nftablesSets;
const { COMPARE, META, VERDICT, compare, mask, meta, payload, verdict } = expressions;

export const HOST_TABLE: TableName = { family: nftables.FAMILY.INET, table: "tsm" };
export const PORTS: SetName = { ...HOST_TABLE, set: "ports" };
const PEERS: Readonly<Record<keyof AddressPair, SetName>> = {
  v4: { ...HOST_TABLE, set: "peers4" },
  v6: { ...HOST_TABLE, set: "peers6" },
};
const VNIS: SetName = { ...HOST_TABLE, set: "vnis" };
/** Where the IDs of anonymous maps start. Named maps all use ID 1. */
const FIRST_MAP_ID = 1_000;
/** VXLAN packet fields, as offsets from the UDP header: the destination port, and the VNI plus a reserved byte. */
const VXLAN_VNI = { base: "transport", offset: 12, length: 4 } as const;
const NOBODY = "nobody";

const FILTER_CHAINS: Readonly<Record<string, BaseChain>> = {
  guard: { type: "filter", hook: HOOK.PREROUTING, priority: PRIORITY.GUARD },
  input: { type: "filter", hook: HOOK.INPUT, priority: PRIORITY.GUARD },
  forward: { type: "filter", hook: HOOK.FORWARD, priority: PRIORITY.FILTER },
};
const NAT_CHAINS: Readonly<Record<string, BaseChain>> = {
  pre: { type: "nat", hook: HOOK.PREROUTING, priority: PUBLISH_PRIORITY },
  out: { type: "nat", hook: HOOK.OUTPUT, priority: PUBLISH_PRIORITY },
  post: { type: "nat", hook: HOOK.POSTROUTING, priority: PRIORITY.SRCNAT },
};

export interface HostOptions extends DataPathOptions {
  readonly plan: MeshPlan;
  /** Index of the interface to the ingress namespace. An index is cheaper to compare per packet than a name. */
  readonly device: number;
}

/** Returns the rules that accept VXLAN packets only from cluster nodes. */
export function vxlanRules(options: DataPathOptions): readonly TableRule[] {
  const { dataPathPort } = options;
  const ofCluster = [
    payload(VXLAN_VNI, R.A),
    mask(R.A, Buffer.from([255, 255, 255, 0])),
    statements.inSet({ name: VNIS.set, from: R.A }),
  ];
  const foreign = (family: keyof AddressPair): TableRule => ({
    chain: "input",
    comment: `encapsulated packets of the cluster's networks come from its nodes, ${family}`,
    expressions: [
      ...ofFamily(family),
      ...ofProtocol(PROTOCOL_NUMBER.udp),
      ...toPort(dataPathPort),
      // The sender comes first, so that packets from nodes need only one lookup.
      loadAddress(family, SOURCE),
      statements.inSet({ name: PEERS[family].set, from: R.A, not: true }),
      ...ofCluster,
      verdict(VERDICT.DROP),
    ],
  });
  // Once masqueraded to the node's address, such packets would be accepted as overlay traffic.
  const fromWithin = (family: keyof AddressPair): TableRule => ({
    chain: DATA_PATH_CHAINS.forward,
    comment: `no container speaks to the data path of nodes, ${family}`,
    expressions: [
      ...ofFamily(family),
      loadAddress(family, DESTINATION),
      statements.inSet({ name: PEERS[family].set, from: R.A }),
      loadAddress(family, SOURCE),
      statements.inSet({ name: PEERS[family].set, from: R.A, not: true }),
      verdict(VERDICT.DROP),
    ],
  });
  return [foreign("v4"), foreign("v6"), fromWithin("v4"), fromWithin("v6"), ...dataPathRules(options, ofCluster)];
}

/** Returns the host table's rules, except the per-port ones. */
export function hostRules(options: HostOptions): readonly TableRule[] {
  const { plan, device, bridge } = options;
  const toMesh = [meta(META.OIF, R.A), compare(R.A, hostU32(device))];
  const notToMesh = [meta(META.OIF, R.A), compare(R.A, hostU32(device), COMPARE.NEQ)];
  const fromMesh = [meta(META.IIF, R.A), compare(R.A, hostU32(device))];
  const fromBridge = [meta(META.IIFNAME, R.A), compare(R.A, interfaceName(bridge))];
  const published = [...TO_OWN_PORT, statements.verdictOfMap({ name: PORTS.set, from: R.A })];
  const perFamily = familiesOf(plan).flatMap((family): readonly TableRule[] => {
    const own = ipBytes(MESH.host[family]);
    const toOwn = [statements.immediate(R.A, own), nat("source", family)];
    const subnet = plan.subnets[family] ?? "";
    return [
      {
        chain: "post",
        comment: `a task that calls a port of its own node, ${family}`,
        expressions: [...toMesh, ...TRANSLATED, ...ofFamily(family), ...within(subnet, SOURCE), ...toOwn],
      },
      {
        chain: "post",
        comment: `a container on this node's bridge that does so, ${family}`,
        expressions: [...toMesh, ...fromBridge, ...TRANSLATED, ...ofFamily(family), ...toOwn],
      },
      {
        chain: "post",
        comment: `the way out for tasks, ${family}`,
        expressions: [...notToMesh, ...ofFamily(family), ...within(subnet, SOURCE), expressions.masquerade()],
      },
    ];
  });
  return [
    {
      chain: "input",
      comment: "nobody reaches 127.0.0.0/8 from a task",
      expressions: [
        ...fromMesh,
        ...ofFamily("v4"),
        ...within("127.0.0.0/8", DESTINATION),
        // Exempts replies to a client on 127.0.0.1, whose address has been restored by now.
        ...inDirection(statements.DIRECTION.ORIGINAL),
        verdict(VERDICT.DROP),
      ],
    },
    ...vxlanRules(options),
    {
      chain: "forward",
      comment: "to a task: published ports and answers only",
      expressions: [...toMesh, ...UNSOLICITED, verdict(VERDICT.DROP)],
    },
    ...dnatExemptions({ incoming: "pre", own: "out" }),
    { chain: "pre", comment: "published ports", expressions: published },
    { chain: "out", comment: "published ports, from this node", expressions: published },
    {
      chain: "post",
      comment: "127.0.0.1 as the client of a published port",
      expressions: [
        ...toMesh,
        ...TRANSLATED,
        ...ofFamily("v4"),
        ...within("127.0.0.0/8", SOURCE),
        statements.immediate(R.A, ipBytes(MESH.host.v4)),
        nat("source", "v4"),
      ],
    },
    ...perFamily,
    {
      chain: NOBODY,
      comment: "no task answers for the port: TCP",
      expressions: [...ofProtocol(PROTOCOL_NUMBER.tcp), statements.reject("tcpReset")],
    },
    { chain: NOBODY, comment: "no task answers for the port", expressions: [statements.reject("unreachable")] },
  ];
}

/** Returns the rule that `synTimeoutMessages` adds to the host table. */
export function hostSynTimeoutRule({ device }: HostOptions): TableRule {
  const toMesh = [meta(META.OIF, R.A), compare(R.A, hostU32(device))];
  return synTimeoutRule("post", "connections to published ports", [...toMesh, ...TRANSLATED]);
}

/** Returns one transaction that recreates the host table. */
export function hostMessages(options: HostOptions): readonly Message[] {
  const { plan } = options;
  return [
    ...filterTable(plan),
    nftablesSets.addVerdictMap(PORTS, { type: (TYPE.PROTOCOL << 6) | TYPE.SERVICE, length: 8 }),
    ...Object.entries(NAT_CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...HOST_TABLE, chain }, base)),
    nftablesSets.addChain({ ...HOST_TABLE, chain: NOBODY }),
    ...hostRules(options).map(asMessage(HOST_TABLE)),
    ...portMessages({ from: [], to: plan.ports }),
  ];
}

/** Returns one transaction that recreates the host table with only `vxlanRules`. */
export function vxlanMessages(options: DataPathOptions, plan: MeshPlan): readonly Message[] {
  return [...filterTable(plan), ...vxlanRules(options).map(asMessage(HOST_TABLE))];
}

/** Recreates the table with the sets and chains that `vxlanRules` need. */
function filterTable(plan: MeshPlan): readonly Message[] {
  return [
    ...resetTable(HOST_TABLE),
    nftablesSets.addSet(PEERS.v4, { type: TYPE.IPV4, length: 4 }),
    nftablesSets.addSet(PEERS.v6, { type: TYPE.IPV6, length: 16 }),
    nftablesSets.addSet(VNIS, { type: TYPE.INTEGER, length: 4 }),
    ...Object.entries(FILTER_CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...HOST_TABLE, chain }, base)),
    ...Object.values(DATA_PATH_CHAINS).map((chain) => nftablesSets.addChain({ ...HOST_TABLE, chain })),
    ...[...hostSets(plan)].flatMap(([name, keys]) => nftablesSets.addKeys({ ...HOST_TABLE, set: name }, keys)),
  ];
}

type SetMembers = Pick<MeshPlan, "peers" | "vnis">;

/** Returns the elements of the host table's sets, by set name. */
export function hostSets(plan: SetMembers): ReadonlyMap<string, readonly Buffer[]> {
  const underlays = [...new Set(plan.peers.map(({ underlay }) => underlay))];
  return new Map([
    [PEERS.v4.set, underlays.filter((each) => !each.includes(":")).map(ipBytes)],
    [PEERS.v6.set, underlays.filter((each) => each.includes(":")).map(ipBytes)],
    [VNIS.set, plan.vnis.map((vni) => Buffer.from([(vni >> 16) & 255, (vni >> 8) & 255, vni & 255, 0]))],
  ]);
}

/** Returns one transaction that updates the sets from one plan to another. */
export function setMessages(from: SetMembers, to: SetMembers): readonly Message[] {
  const name = (set: string): SetName => ({ ...HOST_TABLE, set });
  return [
    ...[...hostSets(without(from, to))].flatMap(([set, keys]) => nftablesSets.deleteKeys(name(set), keys)),
    ...[...hostSets(without(to, from))].flatMap(([set, keys]) => nftablesSets.addKeys(name(set), keys)),
  ];
}

function without(members: SetMembers, others: SetMembers): SetMembers {
  const [underlays, vnis] = [new Set(others.peers.map(({ underlay }) => underlay)), new Set(others.vnis)];
  return {
    peers: members.peers.filter(({ underlay }) => !underlays.has(underlay)),
    vnis: members.vnis.filter((vni) => !vnis.has(vni)),
  };
}

/** Returns one transaction that updates the port chains from one list of ports to another. */
export function portMessages(change: {
  readonly from: readonly MeshPort[];
  readonly to: readonly MeshPort[];
}): readonly Message[] {
  const before = new Map(change.from.map((port) => [portKey(port), port]));
  const after = new Map(change.to.map((port) => [portKey(port), port]));
  const messages: Message[] = [];
  for (const [key, port] of before) {
    if (after.has(key)) continue;
    const chain = { ...HOST_TABLE, chain: key };
    messages.push(
      ...nftablesSets.deleteKeys(PORTS, [elementKey(port)]),
      nftablesSets.flushChain(chain),
      nftablesSets.deleteChain(chain),
    );
  }
  let id = FIRST_MAP_ID;
  for (const [key, port] of after) {
    const known = before.get(key);
    if (known !== undefined && sameBackends(known, port)) continue;
    const chain = { ...HOST_TABLE, chain: key };
    messages.push(known === undefined ? nftablesSets.addChain(chain) : nftablesSets.flushChain(chain));
    for (const { map, rule } of portRules(port)) {
      id += 1;
      messages.push(
        ...(map === undefined ? [] : nftablesSets.addAnonymousMap(HOST_TABLE, { ...map, id })),
        asMessage(HOST_TABLE)(rule(id)),
      );
    }
    if (known === undefined) messages.push(...nftablesSets.addVerdicts(PORTS, [{ key: elementKey(port), chain: key }]));
  }
  return messages;
}

interface PortRule {
  /** Maps the round-robin counter to a backend. */
  readonly map?: Omit<Parameters<typeof nftablesSets.addAnonymousMap>[1], "id">;
  readonly rule: (mapId: number) => TableRule;
}

/** Returns one round-robin rule per family, which gives each task an equal share. */
export function portRules(port: MeshPort): readonly PortRule[] {
  const chain = portKey(port);
  const rules = (["v4", "v6"] as const).flatMap((family): readonly PortRule[] => {
    const isV4 = family === "v4";
    const backends = port.backends.flatMap(({ address, port: target }) => {
      const text = address[family];
      return text === undefined ? [] : [dnatTargetBytes({ address: text, port: target })];
    });
    if (backends.length === 0) return [];
    const map = {
      key: { type: TYPE.INTEGER, length: 4 },
      data: { type: ((isV4 ? TYPE.IPV4 : TYPE.IPV6) << 6) | TYPE.SERVICE, length: lengthOf(family) + 4 },
      elements: backends.map((data, index) => ({ key: hostU32(index), data })),
    };
    const rule = (mapId: number): TableRule => ({
      chain,
      comment: `${backends.length} tasks by turns, ${family} ${digest(backends)}`,
      expressions: [
        ...ofFamily(family),
        statements.numberIncrement(backends.length, R.A),
        statements.lookupAnonymous({ id: mapId, from: R.A, to: R.A }),
        nat("destination", family, isV4 ? R.B : R.E),
      ],
    });
    return [{ map, rule }];
  });
  const rest: TableRule = { chain, comment: "no task", expressions: [statements.jump(NOBODY)] };
  return [...keptRules(port), ...rules, { rule: () => rest }];
}

/** Exempts the addresses on which a host process bound the port first. */
function keptRules(port: MeshPort): readonly PortRule[] {
  return (port.kept ?? []).map((address) => {
    const family = address.includes(":") ? "v6" : "v4";
    const rule: TableRule = {
      chain: portKey(port),
      comment: `a program has it on ${address}`,
      expressions: [...ofFamily(family), ...isAddress(address, DESTINATION), verdict(VERDICT.ACCEPT)],
    };
    return { rule: () => rule };
  });
}

/** Returns the identity (chain and comment) of each published port rule. */
export function portRuleTexts(ports: readonly MeshPort[]): readonly string[] {
  return ports.flatMap((port) => portRules(port).map(({ rule }) => ruleText(rule(0))));
}

/** Returns the port map's keys and chains, in the form that verdictsOf returns. */
export function portElements(ports: readonly MeshPort[]): readonly { readonly key: Buffer; readonly chain: string }[] {
  return ports.map((port) => ({ key: elementKey(port), chain: portKey(port) }));
}

function sameBackends(a: MeshPort, b: MeshPort): boolean {
  return (
    a.backends.length === b.backends.length &&
    (a.kept ?? []).join() === (b.kept ?? []).join() &&
    a.backends.every(({ address, port }, at) => {
      const other = b.backends[at];
      return other?.port === port && other.address.v4 === address.v4 && other.address.v6 === address.v6;
    })
  );
}

export function familiesOf(plan: MeshPlan): readonly (keyof AddressPair)[] {
  return plan.subnets.v6 === undefined ? ["v4"] : ["v4", "v6"];
}

function digest(parts: readonly Uint8Array[]): string {
  return sha256Hex(Buffer.concat(parts)).slice(0, 16);
}
