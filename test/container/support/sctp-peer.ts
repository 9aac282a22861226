// An SCTP client and server on raw sockets, because few kernels have SCTP. The server answers a connection's first
// packet as RFC 9260 specifies and records its clients, which is enough to check forwarding.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";

import { check, errnoName, lastErrno, libc } from "../../../native/ffi.ts";
import { ipBytes, ipText } from "../../../proto/base/ip.ts";
import { Remote, answerCalls } from "./remote.ts";

const AF = { v4: 2, v6: 10 } as const;
type Family = keyof typeof AF;
const RAW_NONBLOCKING = 3 | 0o4000;
const PROTOCOL_SCTP = 132;
const CHUNK = { INIT: 1, INIT_ACK: 2 } as const;
const HEADER_BYTES = 12;
const ANSWER_MS = 3_000;
const POLL_MS = 2;

const openSocket = libc<(family: number, type: number, protocol: number) => number>(
  "int socket(int family, int type, int protocol)",
);
const sendTo = libc<(fd: number, data: Buffer, size: number, flags: number, to: Buffer, length: number) => number>(
  "long sendto(int fd, const void *data, size_t size, int flags, const void *to, unsigned int length)",
);
const receiveFrom = libc<
  (fd: number, data: Buffer, size: number, flags: number, from: Buffer, length: Buffer) => number
>("long recvfrom(int fd, void *data, size_t size, int flags, void *from, void *length)");

/** SCTP's CRC32c (RFC 9260, appendix A). */
export function crc32c(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}

interface Packet {
  readonly sourcePort: number;
  readonly destinationPort: number;
  /** The tag from the peer's INIT, or 0 in an INIT. */
  readonly tag: number;
  readonly chunk: number;
  readonly initiateTag: number;
}

function encode({ sourcePort, destinationPort, tag, chunk, initiateTag }: Packet, crcError = 0): Buffer {
  const cookie = chunk === CHUNK.INIT_ACK ? Buffer.from([0, 7, 0, 8, 1, 2, 3, 4]) : Buffer.alloc(0);
  const packet = Buffer.concat([Buffer.alloc(HEADER_BYTES + 20), cookie]);
  packet.writeUInt16BE(sourcePort, 0);
  packet.writeUInt16BE(destinationPort, 2);
  packet.writeUInt32BE(tag, 4);
  packet[HEADER_BYTES] = chunk;
  packet.writeUInt16BE(packet.length - HEADER_BYTES, HEADER_BYTES + 2);
  packet.writeUInt32BE(initiateTag, HEADER_BYTES + 4);
  packet.writeUInt32BE(65_536, HEADER_BYTES + 8);
  packet.writeUInt16BE(1, HEADER_BYTES + 12);
  packet.writeUInt16BE(1, HEADER_BYTES + 14);
  packet.writeUInt32BE(1, HEADER_BYTES + 16);
  packet.writeUInt32LE((crc32c(packet) ^ crcError) >>> 0, 8);
  return packet;
}

/** Returns undefined if the checksum is wrong. */
function decode(bytes: Buffer): Packet | undefined {
  const unsigned = Buffer.from(bytes);
  unsigned.writeUInt32LE(0, 8);
  if (crc32c(unsigned) !== bytes.readUInt32LE(8)) return undefined;
  return {
    sourcePort: bytes.readUInt16BE(0),
    destinationPort: bytes.readUInt16BE(2),
    tag: bytes.readUInt32BE(4),
    chunk: bytes[HEADER_BYTES] ?? 0,
    initiateTag: bytes.readUInt32BE(HEADER_BYTES + 4),
  };
}

function addressOf(family: Family, text: string): Buffer {
  const bytes = Buffer.alloc(family === "v4" ? 16 : 28);
  bytes.writeUInt16LE(AF[family]);
  bytes.set(ipBytes(text), family === "v4" ? 4 : 8);
  return bytes;
}

class RawSocket {
  readonly #family: Family;
  readonly #fd: number;

  constructor(family: Family) {
    this.#family = family;
    this.#fd = check(openSocket(AF[family], RAW_NONBLOCKING, PROTOCOL_SCTP), "opening a raw socket");
  }

  send(to: string, packet: Buffer): void {
    const address = addressOf(this.#family, to);
    check(sendTo(this.#fd, packet, packet.length, 0, address, address.length), `sending to ${to}`);
  }

  /** Returns the next packet with a valid checksum, or undefined if none is waiting. */
  receive(): { readonly from: string; readonly packet: Packet } | undefined {
    const data = Buffer.alloc(2_048);
    const address = Buffer.alloc(28);
    const length = Buffer.alloc(4);
    for (;;) {
      length.writeUInt32LE(address.length);
      const size = receiveFrom(this.#fd, data, data.length, 0, address, length);
      if (size < 0) {
        assert.equal(errnoName(lastErrno()), "EAGAIN");
        return undefined;
      }
      const isV4 = this.#family === "v4";
      // For IPv4 the kernel includes the IP header.
      const packet = decode(data.subarray(isV4 ? ((data[0] ?? 0) & 15) * 4 : 0, size));
      if (packet !== undefined) return { from: ipText(address.subarray(...(isV4 ? [4, 8] : [8, 24]))), packet };
    }
  }
}

export interface SctpTarget {
  readonly host: string;
  readonly port: number;
  readonly localPort: number;
  readonly withinMs?: number;
  /** Sends a wrong checksum. */
  readonly broken?: boolean;
}

const seen: string[] = [];

/** Starts answering on all IPv4 and IPv6 addresses. */
async function serve(port: number): Promise<void> {
  const sockets = [new RawSocket("v4"), new RawSocket("v6")];
  const answer = async (): Promise<void> => {
    for (;;) {
      for (const socket of sockets) {
        const received = socket.receive();
        if (received?.packet.chunk !== CHUNK.INIT || received.packet.destinationPort !== port) continue;
        const { from, packet } = received;
        seen.push(`${from} ${packet.sourcePort}`);
        const { sourcePort: destinationPort, initiateTag: tag } = packet;
        socket.send(from, encode({ sourcePort: port, destinationPort, tag, chunk: CHUNK.INIT_ACK, initiateTag: 9 }));
      }
      await setTimeout(POLL_MS);
    }
  };
  void answer();
  return Promise.resolve();
}

/** Returns the responder as "ADDRESS PORT", or "lost". */
async function call({ host, port, localPort, withinMs = ANSWER_MS, broken = false }: SctpTarget): Promise<string> {
  const socket = new RawSocket(host.includes(":") ? "v6" : "v4");
  const first = { sourcePort: localPort, destinationPort: port, tag: 0, chunk: CHUNK.INIT, initiateTag: localPort };
  socket.send(host, encode(first, broken ? 1 : 0));
  for (let waited = 0; waited < withinMs; waited += POLL_MS) {
    const received = socket.receive();
    if (received?.packet.chunk === CHUNK.INIT_ACK && received.packet.destinationPort === localPort) {
      assert.equal(received.packet.tag, localPort, "the answer is to what was sent");
      return `${received.from} ${received.packet.sourcePort}`;
    }
    await setTimeout(POLL_MS);
  }
  return "lost";
}

export class SctpPeer {
  readonly #remote: Remote;

  private constructor(remote: Remote) {
    this.#remote = remote;
  }

  static async start(options: { readonly netnsOf: number }): Promise<SctpPeer> {
    return new SctpPeer(await Remote.start({ program: new URL(import.meta.url).pathname, ...options }));
  }

  async serve(port: number): Promise<void> {
    await this.#remote.ask("serve", port);
  }

  async call(target: SctpTarget): Promise<string> {
    return (await this.#remote.ask("call", target)) as string;
  }

  /** "ADDRESS PORT" of each client that was answered. */
  async seen(): Promise<readonly string[]> {
    return (await this.#remote.ask("seen")) as readonly string[];
  }

  stop(): Promise<void> {
    return this.#remote.stop();
  }
}

answerCalls({ serve, call, seen: () => seen });
