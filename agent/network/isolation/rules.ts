// Builds the host's nftables tables that keep tasks apart on the default bridge and on direct networks. No rule is
// specific to a container. The ingress network's rule is in mesh/ingress-rules.ts. Pure.

import { expressions, nftables } from "../../../native/index.ts";
import { bridgeAddresses } from "../bridge/addresses.ts";
import { type Subnets, TASK_GROUP, familiesOf } from "../bridge/rules.ts";
import { DIRECT_VETH_PREFIX } from "../direct/kernel.ts";
import {
  DESTINATION,
  PRIORITY,
  R,
  SOURCE,
  type TableName,
  type TableRule,
  UNRELATED,
  WRONG_INTERFACE,
  hostU32,
  isAddress,
  outside,
  within,
} from "../rule-helpers.ts";

const { HOOK } = nftables;
const { COMPARE, META, VERDICT, compare, meta, verdict } = expressions;
const TABLE = "tsswarm-isolation";
const DROP = verdict(VERDICT.DROP);
/** The bridge family's filter priority. It comes before br_netfilter, which overwrites the packet type. */
const BRIDGE_FILTER = -200;
const PACKET_HOST = Buffer.from([0]);
const ETHER_TYPE = { v4: Buffer.from([0x08, 0x00]), v6: Buffer.from([0x86, 0xdd]) } as const;

/** A table without rules should not exist. */
export interface DesiredTable {
  readonly name: TableName;
  readonly chains: Readonly<Record<string, Parameters<typeof nftables.addBaseChain>[1]>>;
  readonly rules: readonly TableRule[];
}

export interface IsolationPlan {
  /** The cluster's setting. */
  readonly isIsolated: boolean;
  readonly bridgeSubnets: Subnets;
  /** The IPv4 subnets (CIDR) of direct networks. */
  readonly directSubnets: readonly string[];
}

export function isolationTables(plan: IsolationPlan): readonly DesiredTable[] {
  return [
    {
      name: { family: nftables.FAMILY.BRIDGE, table: TABLE },
      chains: {
        forward: { type: "filter", hook: HOOK.FORWARD, priority: BRIDGE_FILTER },
        output: { type: "filter", hook: HOOK.OUTPUT, priority: BRIDGE_FILTER },
      },
      rules: plan.isIsolated ? bridgeRules(plan.bridgeSubnets) : [],
    },
    {
      name: { family: nftables.FAMILY.IPV4, table: TABLE },
      chains: { guard: { type: "filter", hook: HOOK.PREROUTING, priority: PRIORITY.MANGLE } },
      rules: plan.directSubnets.length > 0 ? directRules(plan) : [],
    },
  ];
}

/**
 * A frame that was addressed to the host is forwarded only if br_netfilter has translated it for a published port. The
 * bridge's own port isolation would drop those too, and would not keep standalone containers away.
 */
function bridgeRules(subnets: Subnets): readonly TableRule[] {
  const notToHost = [meta(META.PKTTYPE, R.A), compare(R.A, PACKET_HOST, COMPARE.NEQ)];
  const switched = (group: number, comment: string): TableRule => ({
    chain: "forward",
    comment,
    expressions: [meta(group, R.A), compare(R.A, hostU32(TASK_GROUP)), ...notToHost, DROP],
  });
  return [
    switched(META.IIFGROUP, "from a task to another container"),
    switched(META.OIFGROUP, "from another container to a task"),
    // Connections to published ports do not match, because they are masqueraded to the gateway.
    ...familiesOf(subnets).map(([family, subnet]) => ({
      chain: "output",
      comment: `between containers through the gateway of ${subnet}`,
      expressions: [
        meta(META.PROTOCOL, R.A),
        compare(R.A, ETHER_TYPE[family]),
        ...within(subnet, SOURCE),
        ...isAddress(bridgeAddresses(subnet)[0].address, SOURCE, COMPARE.NEQ),
        ...within(subnet, DESTINATION),
        DROP,
      ],
    })),
  ];
}

/** The host routes direct networks, so without these rules anything that it forwards for could reach them. */
function directRules({ directSubnets, isIsolated }: IsolationPlan): readonly TableRule[] {
  const fromContainer = [meta(META.IIFNAME, R.A), compare(R.A, Buffer.from(DIRECT_VETH_PREFIX))];
  return [
    {
      chain: "guard",
      comment: "forged source address on a direct network",
      expressions: [...fromContainer, ...WRONG_INTERFACE, DROP],
    },
    ...(isIsolated ? directSubnets : []).map((subnet) => ({
      chain: "guard",
      comment: `into ${subnet} from outside it`,
      expressions: [...within(subnet, DESTINATION), ...outside(subnet, SOURCE), ...UNRELATED, DROP],
    })),
  ];
}
