// Builds an nftables table that counts traffic on published ports and filters nothing. Each port is an element with a
// counter in three sets. A connection is translated only on the node where it arrived, so it is counted once. Pure.

import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import {
  type Message,
  PRIORITY,
  R,
  TRANSLATED,
  type TableName,
  type TableRule,
  asMessage,
  inDirection,
  ofProtocol,
  resetTable,
} from "../rule-helpers.ts";

const { META, meta } = expressions;
const { DIRECTION } = statements;
const { HOOK } = nftables;
const { TYPE } = nftablesSets;

export const TABLE: TableName = { family: nftables.FAMILY.INET, table: "tsswarm-count" };
/**
 * Each kind lists its ports in a set that no rule reads, for the next daemon. A port in several kinds belongs to the
 * first.
 */
export const KINDS = ["ingress", "host", "machine"] as const;
export type PortKind = (typeof KINDS)[number];
export const SETS = ["connections", "received", "sent"] as const;
const BASE_CHAINS = {
  // A nat chain sees only the first packet of a connection.
  first: { type: "nat", hook: HOOK.POSTROUTING, to: "begun" },
  // Every packet passes one of these two: it either leaves on an interface or is a reply to a local client.
  postrouting: { type: "filter", hook: HOOK.POSTROUTING, to: "traffic" },
  input: { type: "filter", hook: HOOK.INPUT, to: "traffic" },
} as const;

const COUNTED = {
  connections: { chain: "begun", direction: DIRECTION.ORIGINAL },
  received: { chain: "traffic", direction: DIRECTION.ORIGINAL },
  sent: { chain: "traffic", direction: DIRECTION.REPLY },
} as const;

export const RULES: readonly TableRule[] = [
  ...Object.entries(BASE_CHAINS).map(([chain, { to }]) => ({
    chain,
    comment: "what came by a published port",
    expressions: [...TRANSLATED, statements.goto(to)],
  })),
  // nft cannot parse its own listing of such a rule unless the rule names the protocol.
  ...Object.entries(PROTOCOL_NUMBER).flatMap(([protocol, number]) =>
    SETS.map((name) => ({
      chain: COUNTED[name].chain,
      comment: `${name}, ${protocol}`,
      expressions: [
        ...ofProtocol(number),
        ...inDirection(COUNTED[name].direction),
        meta(META.L4PROTO, R.A),
        expressions.originalPort(R.B),
        statements.inSet({ name, from: R.A }),
        statements.returned(),
      ],
    })),
  ),
];

/** Recreates the table with no ports. */
export function counterTable(): readonly Message[] {
  const key = { type: (TYPE.PROTOCOL << 6) | TYPE.SERVICE, length: 8 };
  return [
    ...resetTable(TABLE),
    ...SETS.map((set) => nftablesSets.addCountingSet({ ...TABLE, set }, key)),
    ...KINDS.map((kind) => nftablesSets.addSet({ ...TABLE, set: `${kind}_ports` }, key)),
    ...["begun", "traffic"].map((chain) => nftablesSets.addChain({ ...TABLE, chain })),
    ...Object.entries(BASE_CHAINS).map(([chain, { hook, type }]) =>
      nftables.addBaseChain({ ...TABLE, chain }, { type, hook, priority: PRIORITY.FILTER }),
    ),
    ...RULES.map(asMessage(TABLE)),
  ];
}
