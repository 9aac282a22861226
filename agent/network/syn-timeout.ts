// Lets a retransmitted SYN reach another task. The kernel translates a connection once, and by default keeps an unanswered
// one for two minutes, so every retransmission would go to the same dead node. A retransmission does not renew the entry,
// so with a short timeout it soon counts as a new connection. This needs neither a leader nor a daemon. Pure.

import { nftables, statements } from "../../native/index.ts";
import type { Expression, Message, TableName, TableRule } from "./rule-helpers.ts";

/** Nothing connects if the round trip to the task takes longer, so one second would be too short for a congested link. */
const SYN_SENT_S = 2;
const POLICY = "unanswered";

/** Returns a rule for a nat chain. It applies the timeout to the TCP connections that match, and the chain continues. */
export function synTimeoutRule(chain: string, what: string, match: readonly Expression[]): TableRule {
  return { chain, comment: `forget unanswered ${what}`, expressions: [...match, statements.setTimeouts(POLICY)] };
}

/**
 * Returns a transaction that puts the rules first in their chains. It is separate from the table's, because it fails with
 * ENOENT on a kernel without CONFIG_NF_CONNTRACK_TIMEOUT.
 */
export function synTimeoutMessages(table: TableName, rules: readonly TableRule[]): readonly Message[] {
  return [
    nftables.addTcpTimeouts(table, { name: POLICY, synSentSeconds: SYN_SENT_S }),
    ...rules.map(({ chain, ...rule }) => nftables.addRule({ ...table, chain }, { ...rule, first: true })),
  ];
}
