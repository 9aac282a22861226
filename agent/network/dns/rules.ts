// Builds the nftables rules in a container's namespace that redirect its DNS queries to the server's sockets, and that
// make clients retry while the daemon is down. Pure.

import { expressions, nftables, statements, u16be } from "../../../native/index.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import {
  DESTINATION,
  type Message,
  PRIORITY,
  R,
  SOURCE,
  type TableRule,
  asMessage,
  dropTable,
  isAddress,
  nat,
  ofProtocol,
  toPort,
} from "../rule-helpers.ts";

export const DNS_TABLE: nftables.TableName = { family: nftables.FAMILY.IPV4, table: "tsswarm-names" };
/** The address of the embedded DNS server, as in Docker. */
export const DNS_ADDRESS = "127.0.0.11";

/** The ports of the server's sockets. Port 53 is redirected to them, so that a container can still bind it itself. */
export interface DnsPorts {
  readonly udp: number;
  readonly tcp: number;
}

type Chain = "output" | "errors";
const DNS_PORT = 53;
const ICMP = { PROTOCOL: 1, UNREACHABLE: 3 } as const;
/** The destination port quoted in an ICMP error, after the ICMP header, the quoted IP header and the source port. */
const QUOTED_PORT = { base: "transport", offset: 8 + 20 + 2, length: 2 } as const;
const UDP_COMMENT = /^udp names by port (\d+)$/;

function dnsRules(ports: DnsPorts): readonly TableRule<Chain>[] {
  const { compare, payload } = expressions;
  const redirects = (["udp", "tcp"] as const).map((protocol) => ({
    chain: "output" as const,
    comment: `${protocol} names by port ${ports[protocol]}`,
    expressions: [
      ...isAddress(DNS_ADDRESS, DESTINATION),
      ...ofProtocol(PROTOCOL_NUMBER[protocol]),
      ...toPort(DNS_PORT),
      statements.immediate(R.A, ipBytes(DNS_ADDRESS)),
      statements.immediate(R.B, u16be(ports[protocol])),
      nat("destination", "v4", R.B),
    ],
  }));
  const ofServer = isAddress(DNS_ADDRESS, SOURCE);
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
    { chain: "errors", comment, expressions: [...ofServer, ...isError, expressions.verdict(expressions.VERDICT.DROP)] },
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
  const chain = (name: Chain): nftables.ChainName => ({ ...DNS_TABLE, chain: name });
  const { OUTPUT } = nftables.HOOK;
  return [
    ...(isNew ? [] : dropTable(DNS_TABLE)),
    nftables.addTable(DNS_TABLE),
    nftables.addBaseChain(chain("output"), { type: "nat", hook: OUTPUT, priority: PRIORITY.DSTNAT }),
    nftables.addBaseChain(chain("errors"), { type: "filter", hook: OUTPUT, priority: PRIORITY.FILTER }),
    ...dnsRules(ports).map(asMessage(DNS_TABLE)),
  ];
}
