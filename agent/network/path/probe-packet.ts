// Encodes the probe packets of `network doctor`, which are requests or replies tagged with their run's token, and picks
// the sizes to try after a large probe is lost. Pure.

export interface ProbePacket {
  readonly kind: "question" | "answer";
  /** The sending node's number. */
  readonly number: number;
  readonly sequence: number;
}

/** The combined size of the IP and UDP headers. */
const HEADERS = { v4: 28, v6: 48 } as const;
const MAGIC = Buffer.from("tsnd");
const KINDS = ["question", "answer"] as const;
const TOKEN_AT = 16;
export const TOKEN_BYTES = 16;
const CONTENT_BYTES_MIN = TOKEN_AT + TOKEN_BYTES;

/** Returns the size of the smallest probe to an address, including headers. */
export function bytesMin(address: string): number {
  return headerBytes(address) + CONTENT_BYTES_MIN;
}

/** Returns the payload of a probe of `bytes` bytes including headers, or of the smallest probe if that is larger. */
export function encodeProbe(
  packet: ProbePacket,
  to: { readonly token: Uint8Array; readonly address: string; readonly bytes: number },
): Buffer {
  const content = Buffer.alloc(Math.max(CONTENT_BYTES_MIN, to.bytes - headerBytes(to.address)));
  content.set(MAGIC, 0);
  content.writeUInt8(KINDS.indexOf(packet.kind), 4);
  content.writeUInt16BE(packet.number, 6);
  content.writeUInt32BE(packet.sequence, 8);
  content.set(to.token, TOKEN_AT);
  return content;
}

/** Returns undefined if the packet does not belong to this run. */
export function decodeProbe(content: Buffer, token: Uint8Array): ProbePacket | undefined {
  if (content.length < CONTENT_BYTES_MIN || !content.subarray(0, MAGIC.length).equals(MAGIC)) return undefined;
  if (!content.subarray(TOKEN_AT, CONTENT_BYTES_MIN).equals(token)) return undefined;
  const kind = KINDS[content.readUInt8(4)];
  if (kind === undefined) return undefined;
  return { kind, number: content.readUInt16BE(6), sequence: content.readUInt32BE(8) };
}

/** Returns up to `count` evenly spaced sizes strictly between one that passed and one that failed. */
export function sizesBetween(known: { readonly passed: number; readonly failed: number }, count: number): number[] {
  const { failed, passed } = known;
  const between = failed - passed - 1;
  const taken = Math.min(count, Math.max(0, between));
  return Array.from({ length: taken }, (_, at) => passed + Math.round(((at + 1) * (between + 1)) / (taken + 1)));
}

/** Returns the size of the IP and UDP headers for an address. */
export function headerBytes(address: string): number {
  return address.includes(":") ? HEADERS.v6 : HEADERS.v4;
}
