// Builds the nftables rules in a container's namespace that redirect its DNS queries to the server's sockets, and that
// make clients retry while the daemon is down. Pure.

import { expressions, nftables, statements, u16be } from "../../../native/index.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { type Message, PRIORITY, SOURCE, type TableRule, dropTable, ofProtocol, toPort } from "../rule-helpers.ts";

export const DNS_TABLE: Parameters<typeof nftables.addTable>[0] = {
  family: nftables.FAMILY.IPV4,
  table: "tsswarm-names",
};
/** The address of the embedded DNS server, as in Docker. */
export const DNS_ADDRESS = "127.0.0.11";

/** The ports of the server's sockets. Port 53 is redirected to them, so that a container can still bind it itself. */
export interface DnsPorts {
  readonly udp: number;
  readonly tcp: number;
}

type Chain = "output" | "errors";
const R = { A: 8, B: 9 } as const;
const DNS_PORT = 53;
const ICMP = { PROTOCOL: 1, UNREACHABLE: 3 } as const;
/** The destination port quoted in an ICMP error, after the ICMP header, the quoted IP header and the source port. */
const QUOTED_PORT = { base: "transport", offset: 8 + 20 + 2, length: 2 } as const;
const DROP = 0;
const UDP_COMMENT = /^udp names by port (\d+)$/;

function dnsRules(ports: DnsPorts): readonly TableRule<Chain>[] {
  const { compare, payload } = expressions;
  const redirects = (["udp", "tcp"] as const).map((protocol) => ({
    chain: "output" as const,
    comment: `${protocol} names by port ${ports[protocol]}`,
    expressions: [
      payload({ base: "network", offset: 16, length: 4 }, R.A),
      compare(R.A, ipBytes(DNS_ADDRESS)),
      ...ofProtocol(PROTOCOL_NUMBER[protocol]),
      ...toPort(DNS_PORT),
      statements.immediate(R.A, ipBytes(DNS_ADDRESS)),
      statements.immediate(R.B, u16be(ports[protocol])),
      statements.translate({ to: "destination", family: statements.NF_FAMILY.IPV4, address: R.A, port: R.B }),
    ],
  }));
  const ofServer = [
    payload({ base: "network", offset: SOURCE.v4, length: 4 }, R.A),
    compare(R.A, ipBytes(DNS_ADDRESS)),
  ];
  const isError = [
    ...ofProtocol(ICMP.PROTOCOL),
    payload({ base: "transport", offset: 0, length: 1 }, R.A),
    compare(R.A, Buffer.from([ICMP.UNREACHABLE])),
    // Conntrack can send queries to a previous port for two minutes. Nothing will listen there again, so let those
    // fail.
    payload(QUOTED_PORT, R.A),
    compare(R.A, u16be(ports.udp)),
  ];
  // A client gives up at once on "port unreachable". If the error is dropped, it retries and the restarted daemon
  // answers.
  const comment = "names are asked for again while no daemon runs";
  return [
    ...redirects,
    { chain: "errors", comment, expressions: [...ofServer, ...isError, expressions.verdict(DROP)] },
  ];
}

/** Whether the existing rules, given by their comments, redirect to these ports. */
export function hasRules(comments: readonly (string | undefined)[], ports: DnsPorts): boolean {
  return dnsRules(ports).every(({ comment }) => comments.includes(comment));
}

/** Extracts the UDP redirect port from the rules' comments. */
export function udpPortOf(comments: readonly (string | undefined)[]): number | undefined {
  const ports = comments.flatMap((comment) => UDP_COMMENT.exec(comment ?? "")?.[1] ?? []);
  return ports[0] === undefined ? undefined : Number(ports[0]);
}

/**
 * Returns one transaction that writes the whole table. `isNew` skips deleting the old table, which blocks in the
 * kernel.
 */
export function dnsRuleMessages(ports: DnsPorts, isNew: boolean): readonly Message[] {
  const chain = (name: Chain): Parameters<typeof nftables.addRule>[0] => ({ ...DNS_TABLE, chain: name });
  const { OUTPUT } = nftables.HOOK;
  return [
    ...(isNew ? [] : dropTable(DNS_TABLE)),
    nftables.addTable(DNS_TABLE),
    nftables.addBaseChain(chain("output"), { type: "nat", hook: OUTPUT, priority: PRIORITY.DSTNAT }),
    nftables.addBaseChain(chain("errors"), { type: "filter", hook: OUTPUT, priority: PRIORITY.FILTER }),
    ...dnsRules(ports).map((rule) => nftables.addRule(chain(rule.chain), rule)),
  ];
}
