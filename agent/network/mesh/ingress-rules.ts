// Builds the nftables rules of the ingress namespace. A packet's source MAC identifies the node where the client
// connected. Its last four bytes become the connection mark, replies inherit the mark, and an egress rule writes it
// into the destination MAC. Replies therefore return through the node that tracks the client, for any number of nodes.
// Pure.

import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { type SetName, familiesOf } from "./host-rules.ts";
import {
  DESTINATION,
  IS_NEW,
  type Message,
  PRIORITY,
  R,
  SOURCE,
  type TableRule,
  UNRELATED,
  WRONG_INTERFACE,
  asMessage,
  hostU32,
  inDirection,
  loadAddress,
  ofFamily,
  ofProtocol,
  outside,
  resetTable,
  within,
} from "../rule-helpers.ts";
import { MESH } from "./constants.ts";
import type { MeshPlan, AddressPair } from "./plan.ts";

const { HOOK } = nftables;
const { TYPE } = nftablesSets;
const { CT, DIRECTION } = statements;
const { META, VERDICT, compare, conntrack, mask, meta, payload, verdict } = expressions;

export const INGRESS_TABLE: nftables.TableName = { family: nftables.FAMILY.INET, table: "mesh" };
export const EGRESS_TABLE: nftables.TableName = { family: nftablesSets.FAMILY_NETDEV, table: "mesh" };
/** Addresses of this node's tasks. */
export const LOCAL: Readonly<Record<keyof AddressPair, SetName>> = {
  v4: { ...INGRESS_TABLE, set: "local4" },
  v6: { ...INGRESS_TABLE, set: "local6" },
};
/** The subset that may reply but not open connections. */
export const INTERNAL_ONLY: Readonly<Record<keyof AddressPair, SetName>> = {
  v4: { ...INGRESS_TABLE, set: "enclosed4" },
  v6: { ...INGRESS_TABLE, set: "enclosed6" },
};
export interface LocalTask {
  readonly address: AddressPair;
  /** The task is attached only to internal networks. */
  readonly enclosed: boolean;
}
/** The last four bytes of the source MAC, and the last two, which are enough to distinguish the nodes of one subnet. */
const SOURCE_NODE = { base: "link", offset: 8, length: 4 } as const;
const SOURCE_ZONE = { base: "link", offset: 10, length: 2 } as const;
const DESTINATION_NODE = { base: "link", offset: 2, length: 4 } as const;
const TCP = 6;

const CHAINS: Readonly<Record<string, Parameters<typeof nftables.addBaseChain>[1]>> = {
  zones: { type: "filter", hook: HOOK.PREROUTING, priority: PRIORITY.RAW },
  marks: { type: "filter", hook: HOOK.PREROUTING, priority: PRIORITY.MANGLE },
  forward: { type: "filter", hook: HOOK.FORWARD, priority: PRIORITY.FILTER },
  // Deliberately empty. A nat chain gives every connection a unique reply tuple, even if two clients share an address
  // and port.
  unique: { type: "nat", hook: HOOK.POSTROUTING, priority: PRIORITY.SRCNAT },
};
const FROM_NODES = "from_nodes";
const FROM_HOST = "from_host";

export interface IngressOptions {
  readonly plan: MeshPlan;
  /** Interface indexes, which are cheaper to compare per packet than names. */
  readonly devices: { readonly ingress: number; readonly vxlan: number };
}

/** Packets that arrive on neither interface come from a local task. */
export function ingressRules({ plan, devices }: IngressOptions): readonly TableRule[] {
  const families = familiesOf(plan);
  const cameBy = (index: number): TableRule["expressions"] => [meta(META.IIF, R.A), compare(R.A, hostU32(index))];
  const toLocal = (family: keyof AddressPair): TableRule["expressions"] => [
    ...ofFamily(family),
    loadAddress(family, DESTINATION),
    statements.inSet({ name: LOCAL[family].set, from: R.A }),
  ];
  const isGone = (family: keyof AddressPair): TableRule["expressions"] => [
    ...ofFamily(family),
    ...ofProtocol(TCP),
    ...within(plan.subnets[family] ?? "", DESTINATION),
    statements.fibDestinationPresent(R.A),
    compare(R.A, Buffer.from([0])),
  ];
  const untracked: Omit<TableRule, "chain"> = {
    comment: "between clients of a node and tasks of others: that node knows the connection",
    expressions: [statements.notrack()],
  };
  return [
    {
      chain: "zones",
      comment: "from other nodes",
      expressions: [...cameBy(devices.vxlan), statements.goto(FROM_NODES)],
    },
    {
      chain: "zones",
      comment: "from clients of this node",
      expressions: [...cameBy(devices.ingress), statements.goto(FROM_HOST)],
    },
    {
      chain: "zones",
      comment: "forged source address from a task",
      expressions: [...WRONG_INTERFACE, verdict(VERDICT.DROP)],
    },
    // The host gives clients of published ports a source outside the subnet, even if they are tasks.
    ...(plan.isIsolated ? families : []).map((family) => ({
      chain: "forward",
      comment: `between tasks, ${family}`,
      expressions: [
        ...ofFamily(family),
        ...within(plan.subnets[family] ?? "", SOURCE),
        ...within(plan.subnets[family] ?? "", DESTINATION),
        ...UNRELATED,
        verdict(VERDICT.DROP),
      ],
    })),
    ...families.flatMap((family) => [
      // The chain's last rule would do the same, but only after a lookup.
      {
        chain: FROM_NODES,
        comment: `replies to clients of this node, ${family}`,
        expressions: [
          ...ofFamily(family),
          ...outside(plan.subnets[family] ?? "", DESTINATION),
          statements.notrack(),
          statements.returned(),
        ],
      },
      {
        chain: FROM_NODES,
        comment: `connections of each node apart, ${family}`,
        expressions: [
          ...toLocal(family),
          payload(SOURCE_ZONE, R.A),
          statements.setConntrack({ key: CT.ZONE, direction: DIRECTION.ORIGINAL }, R.A),
          statements.returned(),
        ],
      },
    ]),
    ...families.map((family) => ({
      chain: FROM_NODES,
      comment: `reset what leads to a task that is gone, by way of the node that it came by, ${family}`,
      expressions: [
        ...isGone(family),
        payload(SOURCE_NODE, R.A),
        statements.setMeta(META.MARK, R.A),
        statements.reject("tcpReset"),
      ],
    })),
    { chain: FROM_NODES, ...untracked },
    ...families.map((family) => ({
      chain: FROM_HOST,
      comment: `tasks of this node, ${family}`,
      expressions: [...toLocal(family), statements.returned()],
    })),
    ...families.map((family) => ({
      chain: FROM_HOST,
      comment: `reset what leads to a task that is gone, ${family}`,
      expressions: [...isGone(family), statements.reject("tcpReset")],
    })),
    { chain: FROM_HOST, ...untracked },
    // Most packets leave the chain at one of its first two rules.
    { chain: "marks", comment: "from the host", expressions: [...cameBy(devices.ingress), verdict(VERDICT.ACCEPT)] },
    {
      chain: "marks",
      comment: "replies return through the node where the client connected",
      expressions: [
        ...inDirection(DIRECTION.REPLY),
        conntrack(CT.MARK, R.A),
        statements.setMeta(META.MARK, R.A),
        verdict(VERDICT.ACCEPT),
      ],
    },
    {
      chain: "marks",
      comment: "which node the client came in by",
      expressions: [
        ...IS_NEW,
        ...cameBy(devices.vxlan),
        payload(SOURCE_NODE, R.A),
        statements.setConntrack({ key: CT.MARK }, R.A),
      ],
    },
    { chain: "marks", comment: "from other nodes", expressions: [...cameBy(devices.vxlan), verdict(VERDICT.ACCEPT)] },
    ...families.map((family) => ({
      chain: "marks",
      comment: `tasks of internal networks have no way out, ${family}`,
      expressions: [
        ...inDirection(DIRECTION.ORIGINAL),
        ...ofFamily(family),
        loadAddress(family, SOURCE),
        statements.inSet({ name: INTERNAL_ONLY[family].set, from: R.A }),
        statements.reject("unreachable"),
      ],
    })),
  ];
}

/** Returns one transaction that recreates both tables of the ingress namespace. The VXLAN device must exist. */
export function ingressMessages(options: IngressOptions, local: readonly LocalTask[]): readonly Message[] {
  const egress = { ...EGRESS_TABLE, chain: "egress" };
  return [
    ...resetTable(INGRESS_TABLE),
    ...[LOCAL, INTERNAL_ONLY].flatMap(({ v4, v6 }) => [
      nftablesSets.addSet(v4, { type: TYPE.IPV4, length: 4 }),
      nftablesSets.addSet(v6, { type: TYPE.IPV6, length: 16 }),
    ]),
    ...Object.entries(CHAINS).map(([chain, base]) => nftables.addBaseChain({ ...INGRESS_TABLE, chain }, base)),
    ...[FROM_NODES, FROM_HOST].map((chain) => nftablesSets.addChain({ ...INGRESS_TABLE, chain })),
    ...ingressRules(options).map(asMessage(INGRESS_TABLE)),
    ...localMessages(local),
    ...resetTable(EGRESS_TABLE),
    nftablesSets.addDeviceChain(egress, { hook: nftablesSets.DEVICE_HOOK.EGRESS, device: MESH.vxlan }),
    ...egressRules(options.plan).map(asMessage(EGRESS_TABLE)),
  ];
}

/**
 * Returns one transaction that drops all packets until `ingressMessages` recreates the table. While the routes through
 * the VXLAN device are missing, connections to remote tasks would be reset, and replies would leave through the host.
 */
export function pauseMessages(): readonly Message[] {
  const rule = { chain: "pause", comment: "the VXLAN device is being replaced", expressions: [verdict(VERDICT.DROP)] };
  const base = { type: "filter", hook: HOOK.PREROUTING, priority: PRIORITY.RAW - 1 } as const;
  return [
    nftables.addTable(INGRESS_TABLE),
    nftables.addBaseChain({ ...INGRESS_TABLE, chain: rule.chain }, base),
    nftablesSets.flushChain({ ...INGRESS_TABLE, chain: rule.chain }),
    asMessage(INGRESS_TABLE)(rule),
  ];
}

export function egressRules(plan: MeshPlan): readonly TableRule[] {
  const { mask: bits, value } = markOf(plan);
  return [
    {
      chain: "egress",
      comment: "the mark is the node to go back to",
      expressions: [
        meta(META.MARK, R.A),
        mask(R.A, bits),
        compare(R.A, value),
        meta(META.MARK, R.A),
        statements.setPayload(DESTINATION_NODE, R.A),
      ],
    },
  ];
}

/** Returns the prefix shared by all nodes' marks, in memory order: the first two bytes of their addresses. */
export function markOf(plan: MeshPlan): { readonly mask: Buffer; readonly value: Buffer } {
  const [first = 0, second = 0] = plan.self.address.v4.split(".").map(Number);
  return { mask: Buffer.from([255, 255, 0, 0]), value: Buffer.from([first, second, 0, 0]) };
}

/** Adds task addresses to the local sets and keeps the existing ones. */
export function localMessages(local: readonly LocalTask[]): readonly Message[] {
  return localSets(local).flatMap(([set, keys]) => nftablesSets.addKeys(set, keys));
}

/** Returns the desired contents of the local task sets. */
export function localSets(local: readonly LocalTask[]): readonly (readonly [SetName, readonly Buffer[]])[] {
  const enclosed = local.filter((each) => each.enclosed);
  return (["v4", "v6"] as const).flatMap((family) => [
    [LOCAL[family], keysOf(local, family)] as const,
    [INTERNAL_ONLY[family], keysOf(enclosed, family)] as const,
  ]);
}

function keysOf(local: readonly LocalTask[], family: keyof AddressPair): readonly Buffer[] {
  return local.flatMap(({ address }) => {
    const text = address[family];
    return text === undefined ? [] : [ipBytes(text)];
  });
}
