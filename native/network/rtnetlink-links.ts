// rtnetlink messages that create the links of overlays: VXLAN and WireGuard devices, macvlan interfaces and unbridged
// veth pairs. Pure. netlink.ts sends them.

import {
  type Attribute,
  type NetlinkMessage,
  type ReceivedMessage,
  decodeAttributes,
  macText,
  text,
  u16be,
} from "./netlink-bytes.ts";
import { ipBytes, ipText } from "../../proto/base/ip.ts";
import {
  IFLA,
  LINKINFO,
  LINK_HEADER_BYTES,
  RTM,
  changeLink,
  linkAttributes,
  linkKind,
  makeLink,
  vethKind,
} from "./rtnetlink.ts";

const IFLA_LINK_NETNSID = 37;
const VXLAN = { ID: 1, LOCAL: 4, LEARNING: 7, PROXY: 11, PORT: 15, LOCAL6: 17 } as const;
const MACVLAN = { MODE: 1, MODE_BRIDGE: 4 } as const;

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
  const kind = linkKind("vxlan", [
    [VXLAN.ID, options.vni],
    localAttribute(options.local),
    [VXLAN.LEARNING, Buffer.from([0])],
    [VXLAN.PROXY, options.proxy === true ? Buffer.from([1]) : undefined],
    [VXLAN.PORT, u16be(options.port)],
  ]);
  return makeLink({}, [...linkAttributes(options), kind]);
}

/** Changes a VXLAN device's source address. Fails with EOPNOTSUPP if the address family differs. */
export function setVxlanLocal(options: { readonly index: number; readonly local: string }): NetlinkMessage {
  return changeLink({ index: options.index }, [linkKind("vxlan", [localAttribute(options.local)])]);
}

function localAttribute(local: string): Attribute {
  return [local.includes(":") ? VXLAN.LOCAL6 : VXLAN.LOCAL, ipBytes(local)];
}

/** The UDP socket stays in the namespace where the device is created, even if the device moves. */
export function makeWireguard({ mtu, name }: { readonly name: string; readonly mtu: number }): NetlinkMessage {
  return makeLink({}, [[IFLA.IFNAME, name], [IFLA.MTU, mtu], linkKind("wireguard")]);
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
  return makeLink({}, [...linkAttributes({ ...here, mtu }), vethKind({ ...there, mtu })]);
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
  const kind = linkKind("macvlan", [[MACVLAN.MODE, MACVLAN.MODE_BRIDGE]]);
  return makeLink({}, [...linkAttributes(options), kind, [IFLA.LINK, link], [IFLA.NET_NS_PID, pid]]);
}

/** Parses the MAC of each interface index from a dumpLinks reply. */
export function macsOf(messages: readonly ReceivedMessage[]): ReadonlyMap<number, string> {
  return new Map(
    messages
      .filter(({ type }) => type === RTM.NEWLINK)
      .map(({ payload }) => {
        const address = decodeAttributes(payload.subarray(LINK_HEADER_BYTES)).get(IFLA.ADDRESS);
        return [payload.readInt32LE(4), macText(address ?? Buffer.alloc(6))];
      }),
  );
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
    if (type !== RTM.NEWLINK) return [];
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
  const link = messages.find(({ type, payload }) => type === RTM.NEWLINK && payload.readInt32LE(4) === index);
  return link && decodeAttributes(link.payload.subarray(LINK_HEADER_BYTES)).get(IFLA_LINK_NETNSID)?.readInt32LE(0);
}

export function setMtu(options: { readonly index: number; readonly mtu: number }): NetlinkMessage {
  return changeLink({ index: options.index }, [[IFLA.MTU, options.mtu]]);
}
