// rtnetlink messages for neighbour entries (address to MAC) and forwarding database (FDB) entries (MAC to remote host or
// bridge port). No entry expires, so nothing is resolved or learned. Pure. netlink.ts sends them.

import { FLAGS, type NetlinkMessage, type ReceivedMessage, decodeAttributes, mac, macText } from "./netlink-bytes.ts";
import { AF } from "./rtnetlink.ts";
import { ipBytes, ipText } from "../../proto/base/ip.ts";

const RTM = { NEWNEIGH: 28, DELNEIGH: 29, GETNEIGH: 30 } as const;
const NDA = { DST: 1, LLADDR: 2 } as const;
const PERMANENT = 0x80;
/** NUD_NOARP. On a bridge, a permanent entry would mean one of the host's own MAC addresses. */
const STATIC = 0x40;
const NTF = { SELF: 0x02, MASTER: 0x04, STICKY: 0x40 } as const;
const AF_BRIDGE = 7;
const PUT = FLAGS.ACK | FLAGS.CREATE | FLAGS.REPLACE;

/** Maps an address to a MAC on interface `index`. */
export interface Neighbour {
  readonly index: number;
  readonly address: string;
  readonly mac: string;
}

/** An FDB entry. VXLAN device `index` sends packets for `mac` to the host `underlay`. */
export interface Forward {
  readonly index: number;
  readonly mac: string;
  readonly underlay: string;
}

export function putNeighbour(neighbour: Neighbour): NetlinkMessage {
  return { type: RTM.NEWNEIGH, flags: PUT, ...neighbourBody(neighbour) };
}

export function deleteNeighbour(neighbour: Neighbour): NetlinkMessage {
  return { type: RTM.DELNEIGH, flags: FLAGS.ACK, ...neighbourBody(neighbour) };
}

export function putForward(forward: Forward): NetlinkMessage {
  return { type: RTM.NEWNEIGH, flags: PUT, ...forwardBody(forward) };
}

export function deleteForward(forward: Forward): NetlinkMessage {
  return { type: RTM.DELNEIGH, flags: FLAGS.ACK, ...forwardBody(forward) };
}

/** Makes the bridge send frames for `mac` to its port `index`, even after seeing that MAC address on another port. */
export function putStickyMac({ index, mac: link }: Pick<Forward, "index" | "mac">): NetlinkMessage {
  return {
    type: RTM.NEWNEIGH,
    flags: PUT,
    header: header({ family: AF_BRIDGE, index, flags: NTF.MASTER | NTF.STICKY }, STATIC),
    attributes: [[NDA.LLADDR, mac(link)]],
  };
}

function neighbourBody({ index, address, mac: link }: Neighbour): Pick<NetlinkMessage, "header" | "attributes"> {
  const bytes = ipBytes(address);
  return {
    header: header({ family: bytes.length === 16 ? AF.INET6 : AF.INET, index, flags: 0 }),
    attributes: [
      [NDA.DST, bytes],
      [NDA.LLADDR, mac(link)],
    ],
  };
}

function forwardBody({ index, mac: link, underlay }: Forward): Pick<NetlinkMessage, "header" | "attributes"> {
  return {
    header: header({ family: AF_BRIDGE, index, flags: NTF.SELF }),
    attributes: [
      [NDA.LLADDR, mac(link)],
      [NDA.DST, ipBytes(underlay)],
    ],
  };
}

function header(
  of: { readonly family: number; readonly index: number; readonly flags: number },
  state = PERMANENT,
): Buffer {
  const bytes = Buffer.alloc(12);
  bytes[0] = of.family;
  bytes.writeInt32LE(of.index, 4);
  bytes.writeUInt16LE(state, 8);
  bytes[10] = of.flags;
  return bytes;
}

export function dumpNeighbours(family: number): NetlinkMessage {
  const bytes = Buffer.alloc(12);
  bytes[0] = family;
  return { type: RTM.GETNEIGH, flags: FLAGS.DUMP, header: bytes, attributes: [] };
}

/** Lists the FDB entries of every bridge and VXLAN device in the namespace. */
export function dumpForwards(): NetlinkMessage {
  return dumpNeighbours(AF_BRIDGE);
}

/** Parses the permanent entries from a dumpNeighbours reply. */
export function neighboursOf(messages: readonly ReceivedMessage[]): readonly Neighbour[] {
  return known(messages).flatMap(({ index, dst, lladdr, isPermanent }) =>
    dst === undefined || lladdr === undefined || !isPermanent
      ? []
      : { index, address: ipText(dst), mac: macText(lladdr) },
  );
}

/** Parses the entries that have a remote host from a dumpForwards reply. */
export function forwardsOf(messages: readonly ReceivedMessage[]): readonly Forward[] {
  return known(messages).flatMap(({ index, dst, lladdr }) =>
    dst === undefined || lladdr === undefined ? [] : { index, mac: macText(lladdr), underlay: ipText(dst) },
  );
}

function known(messages: readonly ReceivedMessage[]): readonly {
  readonly index: number;
  readonly dst: Buffer | undefined;
  readonly lladdr: Buffer | undefined;
  readonly isPermanent: boolean;
}[] {
  return messages
    .filter(({ type }) => type === RTM.NEWNEIGH)
    .map(({ payload }) => {
      const attributes = decodeAttributes(payload.subarray(12));
      return {
        index: payload.readInt32LE(4),
        dst: attributes.get(NDA.DST),
        lladdr: attributes.get(NDA.LLADDR),
        isPermanent: (payload.readUInt16LE(8) & PERMANENT) !== 0,
      };
    });
}
