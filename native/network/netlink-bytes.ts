// Encodes and decodes netlink messages and attributes. Assumes a little-endian host, as all supported ones are. Pure.

/** A u32, a string (sent NUL-terminated), raw bytes or nested attributes. */
export type AttributeValue = number | string | Uint8Array | readonly Attribute[];
/** An undefined value omits the attribute. */
export type Attribute = readonly [type: number, value: AttributeValue | undefined];

export interface NetlinkMessage {
  /** For example RTM_NEWLINK, or `subsystem << 8 | message` for nftables. */
  readonly type: number;
  readonly flags: number;
  /** The type-specific header, such as ifinfomsg or nfgenmsg. */
  readonly header: Uint8Array;
  readonly attributes: readonly Attribute[];
}

export const FLAGS = {
  REQUEST: 1,
  ACK: 4,
  DUMP: 0x300,
  REPLACE: 0x100,
  EXCL: 0x200,
  CREATE: 0x400,
  APPEND: 0x800,
} as const;

const HEADER_BYTES = 16;
const NESTED = 0x8000;
const TYPE_MASK = 0x3fff;

function aligned(length: number): number {
  return (length + 3) & ~3;
}

export function u16be(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeUInt16BE(value);
  return bytes;
}

export function u32be(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value >>> 0);
  return bytes;
}

/** Formats a MAC address. */
export function macText(bytes: Uint8Array): string {
  return [...bytes.subarray(0, 6)].map((byte) => byte.toString(16).padStart(2, "0")).join(":");
}

/** Parses a MAC address such as "02:42:0a:00:00:01". */
export function mac(text: string): Buffer {
  return Buffer.from(text.split(":").map((part) => Number.parseInt(part, 16)));
}

export function encodeAttributes(attributes: readonly Attribute[]): Buffer {
  const bytes = zeroed(sizeOf(attributes));
  writeValue(bytes, 0, attributes);
  return bytes;
}

/** Unlike `Buffer.alloc`, this takes small buffers from the pool. */
function zeroed(length: number): Buffer {
  return Buffer.allocUnsafe(length).fill(0);
}

function sizeOf(value: AttributeValue): number {
  if (typeof value === "number") return 4;
  if (typeof value === "string") return Buffer.byteLength(value) + 1;
  if (value instanceof Uint8Array) return value.length;
  return value.reduce((sum, [, inner]) => (inner === undefined ? sum : sum + aligned(4 + sizeOf(inner))), 0);
}

/** Writes into zeroed bytes, and returns the offset after the value. */
function writeValue(bytes: Buffer, start: number, value: AttributeValue): number {
  if (typeof value === "number") return bytes.writeUInt32LE(value >>> 0, start);
  if (typeof value === "string") return start + bytes.write(value, start) + 1;
  if (value instanceof Uint8Array) {
    bytes.set(value, start);
    return start + value.length;
  }
  let at = start;
  for (const [type, inner] of value) {
    if (inner === undefined) continue;
    const length = writeValue(bytes, at + 4, inner) - at;
    bytes.writeUInt16LE(length, at);
    bytes.writeUInt16LE(Array.isArray(inner) ? type | NESTED : type, at + 2);
    at += aligned(length);
  }
  return at;
}

/** Encodes one message with its sequence number and trailing padding. */
export function encodeMessage(message: NetlinkMessage, sequence: number): Buffer {
  const length = HEADER_BYTES + message.header.length + sizeOf(message.attributes);
  const bytes = zeroed(aligned(length));
  bytes.writeUInt32LE(length, 0);
  bytes.writeUInt16LE(message.type, 4);
  bytes.writeUInt16LE(message.flags | FLAGS.REQUEST, 6);
  bytes.writeUInt32LE(sequence, 8);
  bytes.set(message.header, HEADER_BYTES);
  writeValue(bytes, HEADER_BYTES + message.header.length, message.attributes);
  return bytes;
}

export interface ReceivedMessage {
  readonly type: number;
  readonly flags: number;
  readonly sequence: number;
  /** The type-specific header and the attributes. */
  readonly payload: Buffer;
}

/** Decodes the messages in a datagram, skipping a truncated one. */
export function decodeMessages(datagram: Buffer): readonly ReceivedMessage[] {
  const messages: ReceivedMessage[] = [];
  for (let at = 0; at + HEADER_BYTES <= datagram.length;) {
    const length = datagram.readUInt32LE(at);
    if (length < HEADER_BYTES || at + length > datagram.length) break;
    messages.push({
      type: datagram.readUInt16LE(at + 4),
      flags: datagram.readUInt16LE(at + 6),
      sequence: datagram.readUInt32LE(at + 8),
      payload: Buffer.from(datagram.subarray(at + HEADER_BYTES, at + length)),
    });
    at += aligned(length);
  }
  return messages;
}

/** Returns attributes by type. The last of a repeated type wins. */
export function decodeAttributes(bytes: Buffer): ReadonlyMap<number, Buffer> {
  return new Map(attributeList(bytes));
}

/** Returns attributes in order, including repeated types. */
export function attributeList(bytes: Buffer): readonly (readonly [number, Buffer])[] {
  const list: (readonly [number, Buffer])[] = [];
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = bytes.readUInt16LE(at);
    if (length < 4 || at + length > bytes.length) break;
    list.push([bytes.readUInt16LE(at + 2) & TYPE_MASK, bytes.subarray(at + 4, at + length)]);
    at += aligned(length);
  }
  return list;
}

/** Decodes a NUL-terminated string attribute. */
export function text(bytes: Buffer | undefined): string {
  return bytes === undefined ? "" : bytes.toString("utf8").replace(/\0.*$/s, "");
}
