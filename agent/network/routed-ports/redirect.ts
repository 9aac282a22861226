// Builds the rules in a task's namespace that pass routers' connections on to a program that listens on only one of the
// task's other addresses, such as that of its hostname. Pure.

import { expressions, nftables, rtnetlink, rtnetlinkRouting, statements, u16be } from "../../../native/index.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { MESH } from "../mesh/constants.ts";
import {
  DESTINATION,
  type Message,
  PRIORITY,
  R,
  SOURCE,
  isAddress,
  nat,
  ofProtocol,
  resetTable,
} from "../rule-helpers.ts";

const TABLE = { family: nftables.FAMILY.IPV4, table: "tsswarm-routes" } as const;
const CHAIN = { ...TABLE, chain: "listeners" } as const;
/** Precedes the rules that choose an interface by the source address. */
const REPLY_PRIORITY = 100;

/** Returns one transaction that writes the whole table. `targets` holds an IPv4 address for each port. */
export function redirectMessages(ingressAddress: string, targets: ReadonlyMap<number, string>): readonly Message[] {
  const { compare, payload } = expressions;
  return [
    ...resetTable(TABLE),
    nftables.addBaseChain(CHAIN, { type: "nat", hook: nftables.HOOK.PREROUTING, priority: PRIORITY.DSTNAT }),
    ...[...targets].map(([port, address]) =>
      nftables.addRule(CHAIN, {
        comment: `routers to port ${port}`,
        expressions: [
          ...isAddress(MESH.host.v4, SOURCE),
          ...isAddress(ingressAddress, DESTINATION),
          ...ofProtocol(PROTOCOL_NUMBER.tcp),
          payload({ base: "transport", offset: 2, length: 2 }, R.B),
          compare(R.B, u16be(port)),
          statements.immediate(R.A, ipBytes(address)),
          nat("destination", "v4", R.B),
        ],
      }),
    ),
  ];
}

/** A reply is routed before its source is translated back, so it would leave through the listener's interface. */
export function replyRule(): Message {
  return rtnetlinkRouting.addRule({
    family: rtnetlink.AF.INET,
    priority: REPLY_PRIORITY,
    table: rtnetlinkRouting.MAIN_TABLE,
    to: `${MESH.host.v4}/32`,
  });
}
