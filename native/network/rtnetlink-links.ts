// rtnetlink messages that create the links of overlays: VXLAN and WireGuard devices, macvlan interfaces and unbridged
// veth pairs. Pure. netlink.ts sends them.

import {
  type Attribute,
  FLAGS,
  type NetlinkMessage,
  type ReceivedMessage,
  decodeAttributes,
  encodeAttributes,
  mac,
  macText,
  text,
  u16be,
} from "./netlink-bytes.ts";
import { ipBytes, ipText } from "../../proto/base/ip.ts";

const RTM_NEWLINK = 16;
const IFLA = { ADDRESS: 1, IFNAME: 3, MTU: 4, LINK: 5, LINKINFO: 18, NET_NS_PID: 19, LINK_NETNSID: 37 } as const;
const LINKINFO = { KIND: 1, DATA: 2 } as const;
const VXLAN = { ID: 1, LOCAL: 4, LEARNING: 7, PROXY: 11, PORT: 15, LOCAL6: 17 } as const;
const VETH_PEER = 1;
const MACVLAN = { MODE: 1, MODE_BRIDGE: 4 } as const;
const MAKE = FLAGS.ACK | FLAGS.CREATE | FLAGS.EXCL;
const LINK_HEADER_BYTES = 16;

export interface VxlanOptions {
  readonly name: string;
  readonly mtu: number;
  readonly mac: string;
  readonly vni: number;
  /** The source address of encapsulated packets. With "0.0.0.0" or "::", the route decides. */
  readonly local: string;
  /** The UDP port, both local and remote. */
  readonly port: number;
  /** Answer ARP and neighbour discovery from the device's neighbour table. */
  readonly proxy?: boolean;
}

/**
 * Learning is disabled. The UDP socket stays in the namespace where the device is created, even if the device moves.
 */
export function makeVxlan(options: VxlanOptions): NetlinkMessage {
  return make(options, "vxlan", [
    [VXLAN.ID, options.vni],
    localAttribute(options.local),
    [VXLAN.LEARNING, Buffer.from([0])],
    [VXLAN.PROXY, options.proxy === true ? Buffer.from([1]) : undefined],
    [VXLAN.PORT, u16be(options.port)],
  ]);
}

/** Changes a VXLAN device's source address. Fails with EOPNOTSUPP if the address family differs. */
export function setVxlanLocal(options: { readonly index: number; readonly local: string }): NetlinkMessage {
  const header = Buffer.alloc(LINK_HEADER_BYTES);
  header.writeInt32LE(options.index, 4);
  const info: readonly Attribute[] = [
    [LINKINFO.KIND, Buffer.from("vxlan")],
    [LINKINFO.DATA, [localAttribute(options.local)]],
  ];
  return { type: RTM_NEWLINK, flags: FLAGS.ACK, header, attributes: [[IFLA.LINKINFO, info]] };
}

function localAttribute(local: string): Attribute {
  return [local.includes(":") ? VXLAN.LOCAL6 : VXLAN.LOCAL, ipBytes(local)];
}

/** The UDP socket stays in the namespace where the device is created, even if the device moves. */
export function makeWireguard({ mtu, name }: { readonly name: string; readonly mtu: number }): NetlinkMessage {
  const attributes: readonly Attribute[] = [
    [IFLA.IFNAME, name],
    [IFLA.MTU, mtu],
    [IFLA.LINKINFO, [[LINKINFO.KIND, Buffer.from("wireguard")]]],
  ];
  return { type: RTM_NEWLINK, flags: MAKE, header: Buffer.alloc(LINK_HEADER_BYTES), attributes };
}

/**
 * Returns the name to request for a link such as wg0 that is created into another namespace. Older kernels reject a name
 * that the sender's namespace has, but resolve a pattern in the target.
 */
export function namePattern(name: string): string {
  return name.replace(/0$/, "%d");
}

export interface VethEnd {
  readonly name: string;
  readonly mac: string;
}

/** Creates a veth pair with its peer in a process's network namespace. Both ends start down. */
export function makeVethPair(options: {
  readonly mtu: number;
  readonly here: VethEnd;
  readonly there: VethEnd & { readonly pid: number };
}): NetlinkMessage {
  const { mtu, here, there } = options;
  const other: readonly Attribute[] = [
    [IFLA.IFNAME, there.name],
    [IFLA.MTU, mtu],
    [IFLA.ADDRESS, mac(there.mac)],
    [IFLA.NET_NS_PID, there.pid],
  ];
  const peer = Buffer.concat([Buffer.alloc(LINK_HEADER_BYTES), encodeAttributes(other)]);
  return make({ ...here, mtu }, "veth", [[VETH_PEER, peer]]);
}

export interface MacvlanOptions extends VethEnd {
  readonly mtu: number;
  /** The parent interface's index, in the namespace where the message is sent. */
  readonly link: number;
  /** The interface is created in this process's network namespace. */
  readonly pid: number;
}

/** Creates a macvlan interface in bridge mode, so that interfaces on one parent reach each other. It starts down. */
export function makeMacvlan({ link, pid, ...options }: MacvlanOptions): NetlinkMessage {
  const message = make(options, "macvlan", [[MACVLAN.MODE, MACVLAN.MODE_BRIDGE]]);
  return { ...message, attributes: [...message.attributes, [IFLA.LINK, link], [IFLA.NET_NS_PID, pid]] };
}

/** Parses the MAC of each interface index from a dumpLinks reply. */
export function macsOf(messages: readonly ReceivedMessage[]): ReadonlyMap<number, string> {
  return new Map(
    messages
      .filter(({ type }) => type === RTM_NEWLINK)
      .map(({ payload }) => {
        const address = decodeAttributes(payload.subarray(LINK_HEADER_BYTES)).get(IFLA.ADDRESS);
        return [payload.readInt32LE(4), macText(address ?? Buffer.alloc(6))];
      }),
  );
}

function make(
  link: { readonly name: string; readonly mtu: number; readonly mac: string },
  kind: string,
  data: readonly Attribute[],
): NetlinkMessage {
  return {
    type: RTM_NEWLINK,
    flags: MAKE,
    header: Buffer.alloc(LINK_HEADER_BYTES),
    attributes: [
      [IFLA.IFNAME, link.name],
      [IFLA.MTU, link.mtu],
      [IFLA.ADDRESS, mac(link.mac)],
      [
        IFLA.LINKINFO,
        [
          [LINKINFO.KIND, Buffer.from(kind)],
          [LINKINFO.DATA, data],
        ],
      ],
    ],
  };
}

export interface KnownVxlan {
  /** The interface index. */
  readonly index: number;
  readonly mac: string;
  readonly vni: number;
  /** Empty if the route decides. */
  readonly local: string;
  readonly port: number;
}

/** Parses the VXLAN devices from a dumpLinks reply. */
export function vxlansOf(messages: readonly ReceivedMessage[]): readonly KnownVxlan[] {
  return messages.flatMap(({ type, payload }) => {
    if (type !== RTM_NEWLINK) return [];
    const attributes = decodeAttributes(payload.subarray(LINK_HEADER_BYTES));
    const info = decodeAttributes(attributes.get(IFLA.LINKINFO) ?? Buffer.alloc(0));
    if (text(info.get(LINKINFO.KIND)) !== "vxlan") return [];
    const data = decodeAttributes(info.get(LINKINFO.DATA) ?? Buffer.alloc(0));
    const local = data.get(VXLAN.LOCAL) ?? data.get(VXLAN.LOCAL6);
    return {
      index: payload.readInt32LE(4),
      mac: macText(attributes.get(IFLA.ADDRESS) ?? Buffer.alloc(6)),
      vni: data.get(VXLAN.ID)?.readUInt32LE(0) ?? 0,
      local: local === undefined ? "" : ipText(local),
      port: data.get(VXLAN.PORT)?.readUInt16BE(0) ?? 0,
    };
  });
}

/**
 * Parses, from a dumpLinks reply, the ID of the namespace that a link was created in, where a VXLAN device has its
 * socket. Returns undefined if that is the link's own namespace.
 */
export function linkNamespaceOf(messages: readonly ReceivedMessage[], index: number): number | undefined {
  const link = messages.find(({ type, payload }) => type === RTM_NEWLINK && payload.readInt32LE(4) === index);
  return link && decodeAttributes(link.payload.subarray(LINK_HEADER_BYTES)).get(IFLA.LINK_NETNSID)?.readInt32LE(0);
}

export function setMtu(options: { readonly index: number; readonly mtu: number }): NetlinkMessage {
  const header = Buffer.alloc(LINK_HEADER_BYTES);
  header.writeInt32LE(options.index, 4);
  return { type: RTM_NEWLINK, flags: FLAGS.ACK, header, attributes: [[IFLA.MTU, options.mtu]] };
}
