// Conntrack messages to list and delete tracked connections. UDP flows never close, so an active client keeps its first
// translation until its entry is deleted. Pure. netlink.ts sends them on the netfilter socket.

import {
  type Attribute,
  FLAGS,
  type NetlinkMessage,
  type ReceivedMessage,
  decodeAttributes,
  u16be,
} from "./netlink-bytes.ts";
import { ipBytes, ipText } from "../../proto/base/ip.ts";

const SUBSYSTEM = 1;
const MESSAGE = { NEW: 0, GET: 1, DELETE: 2 } as const;
const CTA = { TUPLE_ORIGINAL: 1, TUPLE_REPLY: 2, STATUS: 3, PROTOCOL_INFO: 4, ZONE: 18, FILTER: 25 } as const;
const TUPLE = { IP: 1, PROTOCOL: 2, ZONE: 3 } as const;
const IP = { V4_SOURCE: 1, V4_DESTINATION: 2, V6_SOURCE: 3, V6_DESTINATION: 4 } as const;
const PROTOCOL = { NUMBER: 1, SOURCE_PORT: 2, DESTINATION_PORT: 3 } as const;
const FILTER = { ORIGINAL_FLAGS: 1, REPLY_FLAGS: 2 } as const;
const FILTER_PROTOCOL = 1 << 3;
const TCP_INFO = { NESTED: 1, STATE: 1 } as const;
/** ESTABLISHED, FIN_WAIT and CLOSE_WAIT. */
const OPEN_STATES: ReadonlySet<number | undefined> = new Set([3, 4, 5]);
const STATUS_DNAT = 32;
const AF_INET = 2;
const AF_INET6 = 10;

/** One direction of a connection. */
export interface Tuple {
  readonly source: string;
  readonly destination: string;
  /** The IP protocol number: 6 for TCP, 17 for UDP. */
  readonly protocol: number;
  readonly sourcePort: number;
  readonly destinationPort: number;
}

export interface Connection {
  readonly original: Tuple;
  readonly reply: Tuple;
  /** The destination was translated (DNAT). */
  readonly isTranslated: boolean;
  /** A TCP connection that was accepted, and that at most one end has closed. */
  readonly isOpen?: true;
}

/** Lists the connections of one protocol and family (such as AF.INET). Kernels before 5.8 ignore the filter. */
export function dumpConnections({
  protocol,
  family,
}: {
  readonly protocol: number;
  readonly family: number;
}): NetlinkMessage {
  return {
    type: (SUBSYSTEM << 8) | MESSAGE.GET,
    flags: FLAGS.DUMP,
    header: Buffer.from([family, 0, 0, 0]),
    attributes: [
      [CTA.TUPLE_ORIGINAL, [[TUPLE.PROTOCOL, [[PROTOCOL.NUMBER, Buffer.from([protocol])]]]]],
      [CTA.FILTER, [[FILTER.ORIGINAL_FLAGS, FILTER_PROTOCOL]]],
    ],
  };
}

/** Parses the connections that are in zone 0 and have ports. */
export function connectionsOf(messages: readonly ReceivedMessage[]): readonly Connection[] {
  return messages.flatMap(({ type, payload }) => {
    if (type !== ((SUBSYSTEM << 8) | MESSAGE.NEW)) return [];
    const attributes = decodeAttributes(payload.subarray(4));
    const original = tupleOf(attributes.get(CTA.TUPLE_ORIGINAL));
    const reply = tupleOf(attributes.get(CTA.TUPLE_REPLY));
    if (original === undefined || reply === undefined || attributes.has(CTA.ZONE)) return [];
    const status = attributes.get(CTA.STATUS)?.readUInt32BE(0) ?? 0;
    const tcp = decodeAttributes(attributes.get(CTA.PROTOCOL_INFO) ?? Buffer.alloc(0)).get(TCP_INFO.NESTED);
    const isOpen = tcp !== undefined && OPEN_STATES.has(decodeAttributes(tcp).get(TCP_INFO.STATE)?.[0]);
    return { original, reply, isTranslated: (status & STATUS_DNAT) !== 0, ...(isOpen && { isOpen }) };
  });
}

function tupleOf(bytes: Buffer | undefined): Tuple | undefined {
  const parts = decodeAttributes(bytes ?? Buffer.alloc(0));
  if (parts.has(TUPLE.ZONE)) return undefined;
  const ip = decodeAttributes(parts.get(TUPLE.IP) ?? Buffer.alloc(0));
  const protocol = decodeAttributes(parts.get(TUPLE.PROTOCOL) ?? Buffer.alloc(0));
  const source = ip.get(IP.V4_SOURCE) ?? ip.get(IP.V6_SOURCE);
  const destination = ip.get(IP.V4_DESTINATION) ?? ip.get(IP.V6_DESTINATION);
  const sourcePort = protocol.get(PROTOCOL.SOURCE_PORT);
  const destinationPort = protocol.get(PROTOCOL.DESTINATION_PORT);
  if (source === undefined || destination === undefined) return undefined;
  if (sourcePort === undefined || destinationPort === undefined) return undefined;
  return {
    source: ipText(source),
    destination: ipText(destination),
    protocol: protocol.get(PROTOCOL.NUMBER)?.[0] ?? 0,
    sourcePort: sourcePort.readUInt16BE(0),
    destinationPort: destinationPort.readUInt16BE(0),
  };
}

/** Fails if the entry does not exist. */
export function deleteConnection({ original }: Pick<Connection, "original">): NetlinkMessage {
  const isV6 = original.source.includes(":");
  const addresses: readonly Attribute[] = [
    [isV6 ? IP.V6_SOURCE : IP.V4_SOURCE, ipBytes(original.source)],
    [isV6 ? IP.V6_DESTINATION : IP.V4_DESTINATION, ipBytes(original.destination)],
  ];
  const protocol: readonly Attribute[] = [
    [PROTOCOL.NUMBER, Buffer.from([original.protocol])],
    [PROTOCOL.SOURCE_PORT, u16be(original.sourcePort)],
    [PROTOCOL.DESTINATION_PORT, u16be(original.destinationPort)],
  ];
  return {
    type: (SUBSYSTEM << 8) | MESSAGE.DELETE,
    flags: FLAGS.ACK,
    header: Buffer.from([isV6 ? AF_INET6 : AF_INET, 0, 0, 0]),
    attributes: [
      [
        CTA.TUPLE_ORIGINAL,
        [
          [TUPLE.IP, addresses],
          [TUPLE.PROTOCOL, protocol],
        ],
      ],
    ],
  };
}
