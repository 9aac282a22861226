// A table that counts what comes in at published ports, and decides nothing. Each port is an element with a counter in three sets. A
// connection is translated on the node where it came in and on no other, so it is counted once. Pure.

import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/port.ts";
import {
  type Message,
  PRIORITY,
  R,
  TRANSLATED,
  type TableName,
  type TableRule,
  asMessage,
  dropTable,
} from "../rule-parts.ts";

const { META, compare, conntrack, meta } = expressions;
const { CT, DIRECTION } = statements;
const { HOOK } = nftables;
const { TYPE } = nftablesSets;

export const TABLE: TableName = { family: nftables.FAMILY.INET, table: "tsswarm-count" };
/** Each lists its ports in a set that no rule reads, for the next daemon. A port that several have belongs to the first. */
export const KINDS = ["ingress", "host", "machine"] as const;
export type PortKind = (typeof KINDS)[number];
export const SETS = ["connections", "received", "sent"] as const;
const BASE_CHAINS = {
  // A chain of this type sees the first packet of a connection and no other.
  first: { type: "nat", hook: HOOK.POSTROUTING, to: "begun" },
  // Every packet passes one of these: it leaves by a device, or is an answer to a client on this node.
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
  // nft cannot read its own listing of such a rule unless it names the protocol.
  ...Object.entries(PROTOCOL_NUMBER).flatMap(([protocol, number]) =>
    SETS.map((name) => ({
      chain: COUNTED[name].chain,
      comment: `${name}, ${protocol}`,
      expressions: [
        ...[meta(META.L4PROTO, R.A), compare(R.A, Buffer.from([number]))],
        ...[conntrack(CT.DIRECTION, R.A), compare(R.A, Buffer.from([COUNTED[name].direction]))],
        ...[meta(META.L4PROTO, R.A), expressions.originalPort(R.B), statements.inSet({ name, from: R.A })],
        statements.returned(),
      ],
    })),
  ),
];

/** Without ports, made anew whatever there was. */
export function counterTable(): readonly Message[] {
  const key = { type: (TYPE.PROTOCOL << 6) | TYPE.SERVICE, length: 8 };
  return [
    ...dropTable(TABLE),
    nftables.addTable(TABLE),
    ...SETS.map((set) => nftablesSets.addCountingSet({ ...TABLE, set }, key)),
    ...KINDS.map((kind) => nftablesSets.addSet({ ...TABLE, set: `${kind}_ports` }, key)),
    ...["begun", "traffic"].map((chain) => nftablesSets.addChain({ ...TABLE, chain })),
    ...Object.entries(BASE_CHAINS).map(([chain, { hook, type }]) =>
      nftables.addBaseChain({ ...TABLE, chain }, { type, hook, priority: PRIORITY.FILTER }),
    ),
    ...RULES.map(asMessage(TABLE)),
  ];
}
