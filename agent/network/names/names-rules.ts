// The rules in a container's own namespace that lead its DNS queries to the server's sockets, and have it ask again where nobody listens
// at them for a moment. Pure.

import { expressions, nftables, statements, u16be } from "../../../native/index.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/port.ts";
import { type Message, PRIORITY, SOURCE, type TableRule, dropTable } from "../rule-parts.ts";

export const NAMES_TABLE: Parameters<typeof nftables.addTable>[0] = {
  family: nftables.FAMILY.IPV4,
  table: "tsswarm-names",
};
/** Where containers find their DNS server, as with Docker. */
export const DNS_ADDRESS = "127.0.0.11";

/** Of the sockets; what comes to port 53 is led there, so that a container may have a server of its own on it. */
export interface DnsPorts {
  readonly udp: number;
  readonly tcp: number;
}

type Chain = "output" | "errors";
const R = { A: 8, B: 9 } as const;
const DNS_PORT = 53;
const ICMP = { PROTOCOL: 1, UNREACHABLE: 3 } as const;
/** In an ICMP error: after its own head, the quoted IP head and the source port. */
const QUOTED_PORT = { base: 2, offset: 8 + 20 + 2, length: 2 } as const;
const DROP = 0;
const UDP_COMMENT = /^udp names by port (\d+)$/;

export function nameRules(ports: DnsPorts): readonly TableRule<Chain>[] {
  const { compare, dnat, meta, payload, META } = expressions;
  const redirects = (["udp", "tcp"] as const).map((protocol) => ({
    chain: "output" as const,
    comment: `${protocol} names by port ${ports[protocol]}`,
    expressions: [
      payload({ base: 1, offset: 16, length: 4 }, R.A),
      compare(R.A, ipBytes(DNS_ADDRESS)),
      meta(META.L4PROTO, R.A),
      compare(R.A, Buffer.from([PROTOCOL_NUMBER[protocol]])),
      payload({ base: 2, offset: 2, length: 2 }, R.A),
      compare(R.A, u16be(DNS_PORT)),
      statements.immediate(R.A, ipBytes(DNS_ADDRESS)),
      statements.immediate(R.B, u16be(ports[protocol])),
      dnat({ address: R.A, port: R.B }),
    ],
  }));
  const ofServer = [payload({ base: 1, offset: SOURCE.v4, length: 4 }, R.A), compare(R.A, ipBytes(DNS_ADDRESS))];
  const isError = [
    ...[meta(META.L4PROTO, R.A), compare(R.A, Buffer.from([ICMP.PROTOCOL]))],
    ...[payload({ base: 2, offset: 0, length: 1 }, R.A), compare(R.A, Buffer.from([ICMP.UNREACHABLE]))],
    // Connection tracking leads some queries to an earlier port for two minutes. There nobody will ever listen.
    ...[payload(QUOTED_PORT, R.A), compare(R.A, u16be(ports.udp))],
  ];
  // A program that is told that nobody listens gives up at once; one that hears nothing asks again, and a daemon that starts anew answers.
  const comment = "names are asked for again while no daemon runs";
  return [
    ...redirects,
    { chain: "errors", comment, expressions: [...ofServer, ...isError, expressions.verdict(DROP)] },
  ];
}

/** Where queries over UDP were led by the rules with these comments. */
export function udpPortOf(comments: readonly (string | undefined)[]): number | undefined {
  const ports = comments.flatMap((comment) => UDP_COMMENT.exec(comment ?? "")?.[1] ?? []);
  return ports[0] === undefined ? undefined : Number(ports[0]);
}

/** The whole table, for one transaction. `isNew`: there are no rules to take away, for which the kernel would make the caller wait. */
export function nameMessages(ports: DnsPorts, isNew: boolean): readonly Message[] {
  const chain = (name: Chain): Parameters<typeof nftables.addRule>[0] => ({ ...NAMES_TABLE, chain: name });
  const { OUTPUT } = nftables.HOOK;
  return [
    ...(isNew ? [] : dropTable(NAMES_TABLE)),
    nftables.addTable(NAMES_TABLE),
    nftables.addBaseChain(chain("output"), { type: "nat", hook: OUTPUT, priority: PRIORITY.DSTNAT }),
    nftables.addBaseChain(chain("errors"), { type: "filter", hook: OUTPUT, priority: PRIORITY.FILTER }),
    ...nameRules(ports).map((rule) => nftables.addRule(chain(rule.chain), rule)),
  ];
}
