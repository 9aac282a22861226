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
  hostU32,
} from "../rule-parts.ts";

const { META, compare, conntrack, mask, meta } = expressions;
const { CT, DIRECTION } = statements;
const { TYPE } = nftablesSets;

export const SETS = ["connections", "received", "sent"] as const;
/** Every packet passes one of them: it leaves by a device, or is an answer to a client on this node. */
const HOOKS = { postrouting: nftables.HOOK.POSTROUTING, input: nftables.HOOK.INPUT } as const;
const COUNT = "count";
/** A connection has it once its first packet has passed all chains. */
const STATUS_CONFIRMED = hostU32(8);

const PACKETS = {
  connections: [conntrack(CT.STATUS, R.A), mask(R.A, STATUS_CONFIRMED), compare(R.A, hostU32(0))],
  received: [conntrack(CT.DIRECTION, R.A), compare(R.A, Buffer.from([DIRECTION.ORIGINAL]))],
  sent: [conntrack(CT.DIRECTION, R.A), compare(R.A, Buffer.from([DIRECTION.REPLY]))],
} as const;

export const RULES: readonly TableRule[] = [
  ...Object.keys(HOOKS).map((chain) => ({
    chain,
    comment: "what came by a published port",
    expressions: [...TRANSLATED, statements.goto(COUNT)],
  })),
  // nft cannot read its own listing of such a rule unless it names the protocol.
  ...Object.entries(PROTOCOL_NUMBER).flatMap(([protocol, number]) =>
    SETS.map((name) => ({
      chain: COUNT,
      comment: `${name}, ${protocol}`,
      expressions: [
        ...[meta(META.L4PROTO, R.A), compare(R.A, Buffer.from([number])), ...PACKETS[name]],
        ...[meta(META.L4PROTO, R.A), expressions.originalPort(R.B), statements.inSet({ name, from: R.A })],
        ...(name === "connections" ? [] : [statements.returned()]),
      ],
    })),
  ),
];

/** Without ports, made anew whatever there was. */
export function counterTable(table: TableName): readonly Message[] {
  const key = { type: (TYPE.PROTOCOL << 6) | TYPE.SERVICE, length: 8 };
  return [
    ...dropTable(table),
    nftables.addTable(table),
    ...SETS.map((set) => nftablesSets.addCountingSet({ ...table, set }, key)),
    nftablesSets.addChain({ ...table, chain: COUNT }),
    ...Object.entries(HOOKS).map(([chain, hook]) =>
      nftables.addBaseChain({ ...table, chain }, { type: "filter", hook, priority: PRIORITY.FILTER }),
    ),
    ...RULES.map(asMessage(table)),
  ];
}
