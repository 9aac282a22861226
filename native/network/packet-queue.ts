// Messages for the kernel's packet queue (nfnetlink_queue), which holds packets until a listener gives a verdict. Pure.

import { FLAGS, type NetlinkMessage, type ReceivedMessage, decodeAttributes, u16be, u32be } from "./netlink-bytes.ts";
import { ipText } from "../../proto/base/ip.ts";

const SUBSYSTEM = 3;
const MESSAGE = { PACKET: 0, VERDICT: 1, CONFIG: 2 } as const;
const CONFIG = { COMMAND: 1, PARAMS: 2, LENGTH: 3 } as const;
const PACKET = { HEADER: 1, VERDICT: 2, PAYLOAD: 10 } as const;
const BIND = 1;
const COPY_PACKET = 2;
const ACCEPT = 1;
/** The size of an IPv6 header, which also covers the addresses in an IPv4 header. */
const HEADER_BYTES = 40;
/** The queue length. The kernel drops further packets, and their senders retransmit. */
const LENGTH_MAX = 1_024;
const HOOK_OUTPUT = 3;

/** A packet that waits for its verdict. */
export interface QueuedPacket {
  readonly id: number;
  /** True if the packet was sent from this namespace, false if it is incoming. */
  readonly isOwn: boolean;
  readonly source: string;
  readonly destination: string;
}

function message(kind: number, queue: number, rest: Pick<NetlinkMessage, "flags" | "attributes">): NetlinkMessage {
  return { type: (SUBSYSTEM << 8) | kind, header: Buffer.concat([Buffer.alloc(2), u16be(queue)]), ...rest };
}

/** Binds the sending socket to the queue, copying only packet headers. */
export function listenMessages(queue: number): readonly NetlinkMessage[] {
  const config = (type: number, value: Uint8Array): NetlinkMessage =>
    message(MESSAGE.CONFIG, queue, { flags: FLAGS.ACK, attributes: [[type, value]] });
  return [
    config(CONFIG.COMMAND, Buffer.from([BIND, 0, 0, 0])),
    config(CONFIG.PARAMS, Buffer.concat([u32be(HEADER_BYTES), Buffer.from([COPY_PACKET])])),
    config(CONFIG.LENGTH, u32be(LENGTH_MAX)),
  ];
}

export function acceptMessage(queue: number, id: number): NetlinkMessage {
  return message(MESSAGE.VERDICT, queue, {
    flags: 0,
    attributes: [[PACKET.VERDICT, Buffer.concat([u32be(ACCEPT), u32be(id)])]],
  });
}

/** Returns undefined if the message is not a packet. */
export function packetOf({ type, payload }: ReceivedMessage): QueuedPacket | undefined {
  if (type !== ((SUBSYSTEM << 8) | MESSAGE.PACKET)) return undefined;
  const attributes = decodeAttributes(payload.subarray(4));
  const header = attributes.get(PACKET.HEADER);
  const bytes = attributes.get(PACKET.PAYLOAD);
  if (header === undefined || bytes === undefined) return undefined;
  const [at, length] = (bytes[0] ?? 0) >> 4 === 6 ? [8, 16] : [12, 4];
  const address = (from: number): string => ipText(bytes.subarray(from, from + length));
  return {
    id: header.readUInt32BE(0),
    isOwn: header[6] === HOOK_OUTPUT,
    source: address(at),
    destination: address(at + length),
  };
}
