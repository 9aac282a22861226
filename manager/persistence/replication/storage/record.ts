// The encoding of one WAL record. Pure. Numbers are big-endian. Each record includes the checksum of the previous one,
// so it can be verified alone and the chain proves that none is missing.
//
//   0 payload length (u32)        4 CRC-32 of the rest (u32)          8 CRC-32 of the previous record (u32)
//  12 type (u8), three zeros     16 key id (u32), 0 if unencrypted   20 zero (u32)
//  24 sequence (u64)             32 last synced sequence (u64)       40 payload, zero-padded to 8 bytes

import { crc32 } from "node:zlib";

export const RECORD_HEADER_BYTES = 40;

/** Other values are reserved for later versions. Readers reject unknown types. */
export const RecordType = {
  /** The first record of every segment, with its number and first index. */
  SEGMENT: 1,
  /** The entries of one group commit. */
  ENTRIES: 2,
  /** The log continues after a received snapshot, and all earlier records are obsolete. */
  SNAPSHOT_INSTALLED: 3,
} as const;

export interface WalRecord {
  readonly type: number;
  /** The key that encrypts the payload, or 0 for none. */
  readonly keyId: number;
  /** Starts at 1 and increases by one per record, across segments. */
  readonly sequence: number;
  /** All records up to this sequence were durable when this record was written. */
  readonly syncedSequence: number;
  /** The previous record's checksum, or 0 for the first record of a log. */
  readonly previousCrc: number;
  readonly payload: Uint8Array;
}

export interface FoundRecord extends WalRecord {
  readonly crc: number;
  /** Size including header and padding. */
  readonly bytes: number;
  /** The header as it was authenticated during encryption, with the checksum zeroed. */
  readonly header: Uint8Array;
}

export type Decoded =
  | { readonly kind: "record"; readonly record: FoundRecord }
  /** There is no room for a header, or the header is all zeros. */
  | { readonly kind: "end" }
  | { readonly kind: "bad"; readonly reason: string };

/** Returns the size of a record with a payload of this length. */
export function recordBytes(payloadBytes: number): number {
  return RECORD_HEADER_BYTES + Math.ceil(payloadBytes / 8) * 8;
}

/** Encrypts a payload and authenticates the record's header with it. */
export interface RecordEncryption {
  /** The bytes that encryption adds. */
  readonly extraBytes: number;
  seal(parts: { readonly payload: Uint8Array; readonly header: Uint8Array; readonly sequence: number }): Uint8Array;
}

export function encodeRecord(
  record: WalRecord,
  sealing?: RecordEncryption,
): { readonly bytes: Uint8Array; readonly crc: number } {
  const length = record.payload.length + (sealing?.extraBytes ?? 0);
  const bytes = Buffer.alloc(recordBytes(length));
  bytes.writeUInt32BE(length, 0);
  bytes.writeUInt32BE(record.previousCrc, 8);
  bytes.writeUInt8(record.type, 12);
  bytes.writeUInt32BE(record.keyId, 16);
  bytes.writeBigUInt64BE(BigInt(record.sequence), 24);
  bytes.writeBigUInt64BE(BigInt(record.syncedSequence), 32);
  const { payload, sequence } = record;
  const header = bytes.subarray(0, RECORD_HEADER_BYTES);
  bytes.set(sealing?.seal({ payload, header, sequence }) ?? payload, RECORD_HEADER_BYTES);
  const crc = checksum(bytes);
  bytes.writeUInt32BE(crc, 4);
  return { bytes, crc };
}

/** Decodes the record at `offset`. The payload is a view into `bytes`. */
export function decodeRecord(bytes: Buffer, offset: number): Decoded {
  if (bytes.length - offset < RECORD_HEADER_BYTES) return { kind: "end" };
  const header = bytes.subarray(offset, offset + RECORD_HEADER_BYTES);
  if (header.every((byte) => byte === 0)) return { kind: "end" };
  const length = header.readUInt32BE(0);
  const size = recordBytes(length);
  if (size > bytes.length - offset) return { kind: "bad", reason: "its length extends beyond the segment" };
  const crc = header.readUInt32BE(4);
  if (checksum(bytes.subarray(offset, offset + size)) !== crc)
    return { kind: "bad", reason: "its checksum does not match" };
  const sequence = Number(header.readBigUInt64BE(24));
  const syncedSequence = Number(header.readBigUInt64BE(32));
  if (!Number.isSafeInteger(sequence) || syncedSequence >= sequence)
    return { kind: "bad", reason: "its sequence number is invalid" };
  const record: FoundRecord = {
    type: header.readUInt8(12),
    keyId: header.readUInt32BE(16),
    sequence,
    syncedSequence,
    previousCrc: header.readUInt32BE(8),
    payload: bytes.subarray(offset + RECORD_HEADER_BYTES, offset + RECORD_HEADER_BYTES + length),
    crc,
    bytes: size,
    header: Buffer.from(header).fill(0, 4, 8),
  };
  return { kind: "record", record };
}

/** Returns the offset of the first intact record at or after `offset` with at least this sequence, or undefined. */
export function findRecord(
  bytes: Buffer,
  from: { readonly offset: number; readonly sequence: number },
): number | undefined {
  for (let at = Math.ceil(from.offset / 8) * 8; at + RECORD_HEADER_BYTES <= bytes.length; at += 8) {
    // Do the cheap checks first: a type is never zero, and a segment has fewer than 2^32 records.
    if (bytes[at + 12] === 0 || bytes.readUInt32BE(at + 24) > 0x1f_ffff) continue;
    const sequence = Number(bytes.readBigUInt64BE(at + 24));
    if (sequence < from.sequence || sequence > from.sequence + 0xffff_ffff) continue;
    if (decodeRecord(bytes, at).kind === "record") return at;
  }
  return undefined;
}

/** Covers everything except the checksum field itself. */
function checksum(record: Uint8Array): number {
  return crc32(record.subarray(8), crc32(record.subarray(0, 4)));
}
