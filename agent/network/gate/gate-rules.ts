// Builds a table that sends the first packet of each outside connection to a published port through a copy of the
// firewall's input rules. It does so before DNAT, so the rules see the published port, as if a host process had it. Pure.

import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import type { InputRules } from "../../../native/index.ts";
import { KINDS, type PortKind } from "../counters/rules.ts";
import {
  type Message,
  PUBLISH_PRIORITY,
  R,
  TO_OWN_PORT,
  type TableName,
  type TableRule,
  asMessage,
  matchInterface,
  resetTable,
} from "../rule-helpers.ts";

const { META, VERDICT, verdict } = expressions;
const { TYPE } = nftablesSets;
const CHAIN = { gate: "tsswarm-gate", firewall: "tsswarm-firewall" } as const;

export interface GatePlan {
  readonly table: TableName;
  /** Connections from these interfaces are not from outside. */
  readonly inside: readonly string[];
  /** Hex keys. */
  readonly ports: ReadonlyMap<PortKind, readonly string[]>;
  /** Without it, the ports are closed. */
  readonly copy?: { readonly base: InputRules["base"]; readonly messages: readonly Message[] };
}

export function portSet(kind: PortKind): string {
  return `tsswarm_${kind}_ports`;
}

/** Returns one transaction that recreates the table. */
export function gateMessages({ copy, inside, ports, table }: GatePlan): readonly Message[] {
  const rules: readonly TableRule[] = [
    ...inside.map((name) => ({
      chain: CHAIN.gate,
      comment: `from ${name}`,
      expressions: [...matchInterface(META.IIFNAME, name), verdict(VERDICT.ACCEPT)],
    })),
    ...KINDS.map((kind) => ({
      chain: CHAIN.gate,
      comment: `${kind} ports`,
      expressions: [
        ...TO_OWN_PORT,
        statements.inSet({ name: portSet(kind), from: R.A }),
        statements.goto(CHAIN.firewall),
      ],
    })),
    ...(copy === undefined
      ? []
      : [{ chain: CHAIN.firewall, comment: "its rules", expressions: [statements.jump(copy.base.chain)] }]),
    { chain: CHAIN.firewall, comment: "its policy", expressions: [verdict(copy?.base.policy ?? VERDICT.DROP)] },
  ];
  // A nat chain sees only the first packet of a connection, so the others cost nothing.
  const base = { type: "nat", hook: nftables.HOOK.PREROUTING, priority: PUBLISH_PRIORITY - 1 } as const;
  return [
    ...resetTable(table),
    ...(copy?.messages ?? []),
    ...KINDS.flatMap((kind) => {
      const set = { ...table, set: portSet(kind) };
      const keys = (ports.get(kind) ?? []).map((hex) => Buffer.from(hex, "hex"));
      const key = { type: (TYPE.PROTOCOL << 6) | TYPE.SERVICE, length: 8 };
      return [nftablesSets.addSet(set, key), ...nftablesSets.addKeys(set, keys)];
    }),
    nftables.addBaseChain({ ...table, chain: CHAIN.gate }, base),
    nftablesSets.addChain({ ...table, chain: CHAIN.firewall }),
    ...rules.map(asMessage(table)),
  ];
}
