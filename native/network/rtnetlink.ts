// rtnetlink messages for links and addresses. Pure. netlink.ts sends them.

import {
  type Attribute,
  FLAGS,
  type NetlinkMessage,
  type ReceivedMessage,
  decodeAttributes,
  encodeAttributes,
  mac,
  text,
} from "./netlink-bytes.ts";
import { ipBytes, ipText } from "../../proto/base/ip.ts";

export const RTM = { NEWLINK: 16, DELLINK: 17, GETLINK: 18, NEWADDR: 20, DELADDR: 21, GETADDR: 22 } as const;
export const IFLA = {
  ADDRESS: 1,
  IFNAME: 3,
  MTU: 4,
  LINK: 5,
  MASTER: 10,
  LINKINFO: 18,
  NET_NS_PID: 19,
  GROUP: 27,
} as const;
export const LINKINFO = { KIND: 1, DATA: 2, PORT_KIND: 4, PORT_DATA: 5 } as const;
const BRIDGE_PORT = { HAIRPIN: 4, ISOLATED: 33 } as const;
export const LINK_HEADER_BYTES = 16;
const VETH_PEER = 1;
const BRIDGE_STP_STATE = 5;
const UP = 1;
/** The kernel's address family numbers. */
export const AF = { INET: 2, INET6: 10 } as const;
/** Skips duplicate address detection, which would delay an IPv6 address by a second. */
const IFA_FLAG_NODAD = 2;
const SCOPE_UNIVERSE = 0;
const IFA = { ADDRESS: 1, LOCAL: 2 } as const;
const MAKE = FLAGS.ACK | FLAGS.CREATE | FLAGS.EXCL;

interface NewLink {
  readonly name: string;
  readonly mtu: number;
  readonly mac: string;
}

interface LinkHeader {
  readonly index?: number;
  readonly up?: boolean;
}

export function linkHeader({ index = 0, up = false }: LinkHeader): Buffer {
  const bytes = Buffer.alloc(LINK_HEADER_BYTES);
  bytes.writeInt32LE(index, 4);
  if (up) {
    bytes.writeUInt32LE(UP, 8);
    bytes.writeUInt32LE(UP, 12);
  }
  return bytes;
}

export function makeLink(header: LinkHeader, attributes: readonly Attribute[]): NetlinkMessage {
  return { type: RTM.NEWLINK, flags: MAKE, header: linkHeader(header), attributes };
}

export function changeLink(header: LinkHeader, attributes: readonly Attribute[]): NetlinkMessage {
  return { type: RTM.NEWLINK, flags: FLAGS.ACK, header: linkHeader(header), attributes };
}

export function linkAttributes(link: NewLink): readonly Attribute[] {
  return [
    [IFLA.IFNAME, link.name],
    [IFLA.MTU, link.mtu],
    [IFLA.ADDRESS, mac(link.mac)],
  ];
}

export function linkKind(name: string, data?: readonly Attribute[]): Attribute {
  return [
    IFLA.LINKINFO,
    [
      [LINKINFO.KIND, Buffer.from(name)],
      [LINKINFO.DATA, data],
    ],
  ];
}

export function vethKind(peer: NewLink & { readonly pid: number }): Attribute {
  const attributes = encodeAttributes([...linkAttributes(peer), [IFLA.NET_NS_PID, peer.pid]]);
  return linkKind("veth", [[VETH_PEER, Buffer.concat([linkHeader({}), attributes])]]);
}

export function makeBridge(link: NewLink): NetlinkMessage {
  return makeLink({ up: true }, [...linkAttributes(link), linkKind("bridge", [[BRIDGE_STP_STATE, 0]])]);
}

export interface VethOptions {
  readonly name: string;
  readonly mtu: number;
  /** The index of the bridge to attach this end to. */
  readonly master: number;
  /** The peer, which is created directly in a process's network namespace. */
  readonly peer: { readonly name: string; readonly mac: string; readonly pid: number };
}

export function makeVeth(options: VethOptions): NetlinkMessage {
  return makeLink({ up: true }, [
    [IFLA.IFNAME, options.name],
    [IFLA.MTU, options.mtu],
    [IFLA.MASTER, options.master],
    vethKind({ ...options.peer, mtu: options.mtu }),
  ]);
}

export function setUp(index: number): NetlinkMessage {
  return changeLink({ index, up: true }, []);
}

export function setUpByName(name: string): NetlinkMessage {
  return changeLink({ up: true }, [[IFLA.IFNAME, name]]);
}

/** The link must be down. */
export function renameLink({ index, name }: { readonly index: number; readonly name: string }): NetlinkMessage {
  return changeLink({ index }, [[IFLA.IFNAME, name]]);
}

/** Attaches a link to a bridge and brings it up. */
export function setMaster(options: { readonly index: number; readonly master: number }): NetlinkMessage {
  return changeLink({ index: options.index, up: true }, [[IFLA.MASTER, options.master]]);
}

/** Puts a link in a device group, which nftables rules can match. */
export function setGroup(options: { readonly name: string; readonly group: number }): NetlinkMessage {
  return changeLink({}, [
    [IFLA.IFNAME, options.name],
    [IFLA.GROUP, options.group],
  ]);
}

/** Lets a bridge send a frame back out of the port that it arrived on. */
export function setHairpin(name: string): NetlinkMessage {
  return setPortFlag(name, BRIDGE_PORT.HAIRPIN);
}

/** Isolated bridge ports cannot reach each other. */
export function setIsolated(name: string): NetlinkMessage {
  return setPortFlag(name, BRIDGE_PORT.ISOLATED);
}

function setPortFlag(name: string, flag: number): NetlinkMessage {
  const info: readonly Attribute[] = [
    [LINKINFO.PORT_KIND, Buffer.from("bridge")],
    [LINKINFO.PORT_DATA, [[flag, Buffer.from([1])]]],
  ];
  return changeLink({}, [
    [IFLA.IFNAME, name],
    [IFLA.LINKINFO, info],
  ]);
}

export function deleteLink(name: string): NetlinkMessage {
  return { type: RTM.DELLINK, flags: FLAGS.ACK, header: linkHeader({}), attributes: [[IFLA.IFNAME, name]] };
}

export function addAddress(address: LinkAddress): NetlinkMessage {
  return { type: RTM.NEWADDR, flags: MAKE, ...addressBody(address) };
}

export function deleteAddress(address: LinkAddress): NetlinkMessage {
  return { type: RTM.DELADDR, flags: FLAGS.ACK, ...addressBody(address) };
}

function addressBody(options: LinkAddress): Pick<NetlinkMessage, "header" | "attributes"> {
  const address = ipBytes(options.address);
  const [family, flags] = address.length === 16 ? [AF.INET6, IFA_FLAG_NODAD] : [AF.INET, 0];
  const header = Buffer.from([family, options.prefix, flags, SCOPE_UNIVERSE, 0, 0, 0, 0]);
  header.writeUInt32LE(options.index, 4);
  return {
    header,
    attributes: [
      [IFA.ADDRESS, address],
      [IFA.LOCAL, address],
    ],
  };
}

/** Fails if the link does not exist. */
export function getLink(name: string): NetlinkMessage {
  return { type: RTM.GETLINK, flags: FLAGS.ACK, header: linkHeader({}), attributes: [[IFLA.IFNAME, name]] };
}

export function dumpLinks(): NetlinkMessage {
  return { type: RTM.GETLINK, flags: FLAGS.DUMP, header: linkHeader({}), attributes: [] };
}

export function dumpAddresses(family: number = AF.INET): NetlinkMessage {
  return { type: RTM.GETADDR, flags: FLAGS.DUMP, header: Buffer.from([family, 0, 0, 0, 0, 0, 0, 0]), attributes: [] };
}

export interface Link {
  readonly index: number;
  readonly name: string;
  /** Such as "bridge" or "veth". Empty for physical interfaces and loopback. */
  readonly kind: string;
  /** The index of its bridge, or 0. */
  readonly master: number;
  readonly up: boolean;
  readonly mtu: number;
  /** Its device group, or 0. */
  readonly group: number;
}

export function linksOf(messages: readonly ReceivedMessage[]): readonly Link[] {
  return messages
    .filter((message) => message.type === RTM.NEWLINK)
    .map(({ payload }) => {
      const attributes = decodeAttributes(payload.subarray(LINK_HEADER_BYTES));
      return {
        index: payload.readInt32LE(4),
        name: text(attributes.get(IFLA.IFNAME)),
        kind: text(decodeAttributes(attributes.get(IFLA.LINKINFO) ?? Buffer.alloc(0)).get(LINKINFO.KIND)),
        master: attributes.get(IFLA.MASTER)?.readUInt32LE(0) ?? 0,
        up: (payload.readUInt32LE(8) & UP) !== 0,
        mtu: attributes.get(IFLA.MTU)?.readUInt32LE(0) ?? 0,
        group: attributes.get(IFLA.GROUP)?.readUInt32LE(0) ?? 0,
      };
    });
}

export interface LinkAddress {
  /** The interface index. */
  readonly index: number;
  readonly address: string;
  readonly prefix: number;
}

export function addressesOf(messages: readonly ReceivedMessage[]): readonly LinkAddress[] {
  return messages
    .filter((message) => message.type === RTM.NEWADDR)
    .map(({ payload }) => {
      const attributes = decodeAttributes(payload.subarray(8));
      const address = attributes.get(IFA.LOCAL) ?? attributes.get(IFA.ADDRESS) ?? Buffer.alloc(4);
      return { index: payload.readUInt32LE(4), address: ipText(address), prefix: payload[1] ?? 0 };
    });
}
