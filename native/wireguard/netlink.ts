// Generic netlink messages for the kernel's WireGuard, as include/uapi/linux/wireguard.h defines them. Pure.

import { ipBytes, ipText } from "../../proto/base/ip.ts";
import { HEADER_BYTES } from "../network/generic-netlink.ts";
import {
  type Attribute,
  FLAGS,
  type NetlinkMessage,
  type ReceivedMessage,
  attributeList,
  decodeAttributes,
  encodeAttributes,
  u16be,
} from "../network/netlink-bytes.ts";
import { AF } from "../network/rtnetlink.ts";
import type { PeerChange, PeerState, WireguardChange, WireguardEndpoint, WireguardState } from "./types.ts";

export const FAMILY_NAME = "wireguard";
const VERSION = 1;
const COMMAND = { GET_DEVICE: 0, SET_DEVICE: 1 } as const;
const DEVICE = { IFNAME: 2, PRIVATE_KEY: 3, PUBLIC_KEY: 4, LISTEN_PORT: 6, PEERS: 8 } as const;
const PEER = { PUBLIC_KEY: 1, FLAGS: 3, ENDPOINT: 4, KEEPALIVE: 5, HANDSHAKE: 6, RX: 7, TX: 8, ALLOWEDIPS: 9 } as const;
const PEER_FLAG = { REMOVE_ME: 1, REPLACE_ALLOWEDIPS: 2 } as const;
const ALLOWEDIP = { FAMILY: 1, IPADDR: 2, CIDR_MASK: 3 } as const;
/** An attribute's length has 16 bits, and all peers of a message are in one attribute. */
const PEERS_BYTES_MAX = 60_000;
/** Each takes at most 40 bytes. */
const ALLOWED_IPS_MAX = 1_000;
const NONE = Buffer.alloc(0);

export interface DeviceRef {
  /** The ID of the generic netlink family. */
  readonly family: number;
  readonly name: string;
}

export function getDevice({ family, name }: DeviceRef): NetlinkMessage {
  const header = Buffer.from([COMMAND.GET_DEVICE, VERSION, 0, 0]);
  return { type: family, flags: FLAGS.DUMP, header, attributes: [[DEVICE.IFNAME, name]] };
}

/** Returns as many messages as the peers need. */
export function setDevice({ family, name }: DeviceRef, change: WireguardChange): readonly NetlinkMessage[] {
  const { peers = [], port, privateKey } = change;
  const own: readonly Attribute[] = [
    [DEVICE.PRIVATE_KEY, privateKey === undefined ? undefined : Buffer.from(privateKey, "base64")],
    [DEVICE.LISTEN_PORT, port === undefined ? undefined : u16(port)],
  ];
  return batches(peers.flatMap(peerAttributes)).map((batch, index) => ({
    type: family,
    flags: FLAGS.ACK,
    header: Buffer.from([COMMAND.SET_DEVICE, VERSION, 0, 0]),
    attributes: [
      [DEVICE.IFNAME, name],
      ...(index === 0 ? own : []),
      [DEVICE.PEERS, batch.length === 0 ? undefined : batch],
    ],
  }));
}

/** Returns at least one batch. */
function batches(peers: readonly Attribute[]): readonly (readonly Attribute[])[] {
  const all: Attribute[][] = [[]];
  let bytes = 0;
  for (const peer of peers) {
    const { length } = encodeAttributes([peer]);
    if (bytes + length > PEERS_BYTES_MAX) {
      all.push([]);
      bytes = 0;
    }
    all.at(-1)?.push(peer);
    bytes += length;
  }
  return all;
}

/** A long list of allowed IPs is continued in further attributes for the same key. */
function peerAttributes({ allowedIps, endpoint, keepaliveSeconds, publicKey, remove }: PeerChange): Attribute[] {
  const key: Attribute = [PEER.PUBLIC_KEY, Buffer.from(publicKey, "base64")];
  if (remove === true) return [[0, [key, [PEER.FLAGS, PEER_FLAG.REMOVE_ME]]]];
  const ranges = (allowedIps ?? []).map(allowedIp);
  const rangesFrom = (at: number): Attribute => [
    PEER.ALLOWEDIPS,
    ranges.length === 0 ? undefined : ranges.slice(at, at + ALLOWED_IPS_MAX),
  ];
  const first: readonly Attribute[] = [
    key,
    [PEER.FLAGS, allowedIps === undefined ? undefined : PEER_FLAG.REPLACE_ALLOWEDIPS],
    [PEER.ENDPOINT, endpoint && socketAddress(endpoint)],
    [PEER.KEEPALIVE, keepaliveSeconds === undefined ? undefined : u16(keepaliveSeconds)],
    rangesFrom(0),
  ];
  const all: Attribute[] = [[0, first]];
  for (let at = ALLOWED_IPS_MAX; at < ranges.length; at += ALLOWED_IPS_MAX) all.push([0, [key, rangesFrom(at)]]);
  return all;
}

function allowedIp(cidr: string): Attribute {
  const [address = "", prefix] = cidr.split("/");
  const range: readonly Attribute[] = [
    [ALLOWEDIP.FAMILY, u16(address.includes(":") ? AF.INET6 : AF.INET)],
    [ALLOWEDIP.IPADDR, ipBytes(address)],
    [ALLOWEDIP.CIDR_MASK, Buffer.from([Number(prefix)])],
  ];
  return [0, range];
}

/** The kernel ignores an endpoint that is not exactly a sockaddr_in or a sockaddr_in6. */
function socketAddress({ address, port }: WireguardEndpoint): Buffer {
  return address.includes(":")
    ? Buffer.concat([u16(AF.INET6), u16be(port), Buffer.alloc(4), ipBytes(address), Buffer.alloc(4)])
    : Buffer.concat([u16(AF.INET), u16be(port), ipBytes(address), Buffer.alloc(8)]);
}

function u16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeUInt16LE(value);
  return bytes;
}

/** Parses a getDevice reply. Later messages have only further peers, or further allowed IPs of the last peer. */
export function deviceOf(messages: readonly ReceivedMessage[]): WireguardState {
  const parts = messages.map(({ payload }) => decodeAttributes(payload.subarray(HEADER_BYTES)));
  const peers = new Map<string, PeerState>();
  for (const [, bytes] of parts.flatMap((part) => attributeList(part.get(DEVICE.PEERS) ?? NONE))) {
    const peer = peerOf(decodeAttributes(bytes));
    const begun = peers.get(peer.publicKey);
    peers.set(peer.publicKey, begun ? { ...begun, allowedIps: [...begun.allowedIps, ...peer.allowedIps] } : peer);
  }
  return {
    publicKey: parts[0]?.get(DEVICE.PUBLIC_KEY)?.toString("base64") ?? "",
    port: parts[0]?.get(DEVICE.LISTEN_PORT)?.readUInt16LE(0) ?? 0,
    peers: [...peers.values()],
  };
}

function peerOf(peer: ReadonlyMap<number, Buffer>): PeerState {
  const u64 = (type: number, at = 0): number => Number(peer.get(type)?.readBigUInt64LE(at) ?? 0);
  const endpoint = peer.get(PEER.ENDPOINT);
  return {
    publicKey: peer.get(PEER.PUBLIC_KEY)?.toString("base64") ?? "",
    endpoint: endpoint && {
      address: ipText(endpoint.readUInt16LE(0) === AF.INET6 ? endpoint.subarray(8, 24) : endpoint.subarray(4, 8)),
      port: endpoint.readUInt16BE(2),
    },
    allowedIps: attributeList(peer.get(PEER.ALLOWEDIPS) ?? NONE).map(([, bytes]) => {
      const range = decodeAttributes(bytes);
      return `${ipText(range.get(ALLOWEDIP.IPADDR) ?? NONE)}/${range.get(ALLOWEDIP.CIDR_MASK)?.[0] ?? 0}`;
    }),
    keepaliveSeconds: peer.get(PEER.KEEPALIVE)?.readUInt16LE(0) ?? 0,
    lastHandshakeAtMs: u64(PEER.HANDSHAKE) * 1_000 + Math.floor(u64(PEER.HANDSHAKE, 8) / 1e6),
    receivedBytes: u64(PEER.RX),
    sentBytes: u64(PEER.TX),
  };
}
