// The snapshot file format: the log position and membership, then the state in encrypted, checksummed chunks. Files are
// read and written chunk by chunk, so a large state needs little memory.
//
// Layout: "TSWS", version, key id, zero (u32 each), index, term (u64 each), and a 16-byte salt for the file's key. Then
// come the chunks, each with its length, a chained CRC-32 (u32 each) and the encrypted bytes. The first chunk holds the
// membership, and an empty chunk ends the file. Numbers are big-endian.

import { crc32 } from "node:zlib";
import type { Index, Term } from "raft-ts";
import type { Disk, DiskFile } from "../../../../proto/base/disk.ts";
import { type SwarmError, errorText, exhausted } from "../../../../proto/base/errors.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { RaftMembershipState } from "../../../../proto/gen/raft.ts";
import { type Membership, membershipFromWire, membershipToWire } from "../membership.ts";
import { SALT_BYTES, AUTH_TAG_BYTES, type EncryptionKey, fileKey, encrypt, decrypt } from "./encryption.ts";
import type { KeyRing } from "./key-ring.ts";
import { damagedLogError } from "./wal-errors.ts";

export interface SnapshotMeta {
  /** The last entry that the snapshot includes. */
  readonly index: Index;
  readonly term: Term;
  /** The membership at `index`. */
  readonly membership: Membership;
}

/** Limit on the size of the state. */
export const SNAPSHOT_BYTES_MAX = 1_073_741_824;
/** State bytes per chunk. The event loop runs between chunks. */
const CHUNK_BYTES = 262_144;
/** Only a corrupt chunk can be larger, even the membership's. */
const SEALED_BYTES_MAX = 1_048_576;
const MAGIC = 0x54535753;
const VERSION = 2;
const SALT_OFFSET = 32;
const HEADER_BYTES = SALT_OFFSET + SALT_BYTES;
const CHUNK_HEADER_BYTES = 8;

/** Writes and syncs a snapshot at `path`, which must not exist. Throws ResourceExhausted if the state is too large. */
export async function writeSnapshot(
  {
    disk,
    path,
    key,
    random,
  }: { readonly disk: Disk; readonly path: string; readonly key: EncryptionKey; readonly random: Random },
  {
    meta,
    pieces,
    signal,
  }: {
    readonly meta: SnapshotMeta;
    readonly pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
    readonly signal: AbortSignal | undefined;
  },
): Promise<void> {
  const file = await disk.open(path, "create");
  try {
    const header = encodeHeader({ meta, keyId: key.id, salt: random.bytes(SALT_BYTES) });
    await file.write(header, 0);
    const writer = new ChunkWriter(file, { header, key });
    await writer.write(RaftMembershipState.encode(membershipToWire(meta.membership)).finish());
    const chunk = Buffer.alloc(CHUNK_BYTES);
    let filled = 0;
    let total = 0;
    for await (const piece of pieces) {
      signal?.throwIfAborted();
      total += piece.length;
      if (total > SNAPSHOT_BYTES_MAX) throw tooLarge(meta.index);
      for (let at = 0; at < piece.length;) {
        const part = piece.subarray(at, at + CHUNK_BYTES - filled);
        chunk.set(part, filled);
        filled += part.length;
        at += part.length;
        if (filled < CHUNK_BYTES) continue;
        await writer.write(chunk);
        filled = 0;
      }
    }
    if (filled > 0) await writer.write(chunk.subarray(0, filled));
    await writer.write(new Uint8Array(0));
    signal?.throwIfAborted();
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Reads a snapshot chunk by chunk. Any corruption is thrown as FailedPrecondition. */
export class SnapshotReader {
  readonly meta: SnapshotMeta;
  readonly #chunks: ChunkReader;
  readonly #file: DiskFile;

  private constructor(file: DiskFile, state: { readonly meta: SnapshotMeta; readonly chunks: ChunkReader }) {
    this.#file = file;
    this.meta = state.meta;
    this.#chunks = state.chunks;
  }

  static async open(
    disk: Disk,
    { path, keys }: { readonly path: string; readonly keys: KeyRing },
  ): Promise<SnapshotReader> {
    const file = await disk.open(path, "read");
    try {
      const header = Buffer.from(await file.read({ offset: 0, length: HEADER_BYTES }));
      const read = decodeHeader(header);
      if (read === undefined)
        throw damagedLogError({ path, detail: "it does not have a snapshot header of this version" });
      const key = keys.find(read.keyId, { path });
      const chunks = new ChunkReader(file, { path, header, key });
      const membership = decodeMembership(await chunks.next(), path);
      return new SnapshotReader(file, { meta: { index: read.index, term: read.term, membership }, chunks });
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Yields the state in chunks of at most 256 KiB. Closes the file at the end, also if the caller stops early. */
  async *pieces(): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      for (;;) {
        const plain = await this.#chunks.next();
        if (plain.length === 0) return;
        yield plain;
      }
    } finally {
      await this.close();
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

class ChunkWriter {
  readonly #file: DiskFile;
  readonly #key: EncryptionKey;
  readonly #header: Uint8Array;
  #offset: number;
  #crc: number;
  #number = 0;

  constructor(file: DiskFile, { header, key }: { readonly header: Buffer; readonly key: EncryptionKey }) {
    this.#file = file;
    this.#header = header;
    this.#key = fileKey(key, header.subarray(SALT_OFFSET));
    this.#offset = header.length;
    this.#crc = crc32(header);
  }

  async write(plain: Uint8Array): Promise<void> {
    const sealed = encrypt(this.#key, { bytes: plain, header: this.#header, sequence: this.#number });
    const chunk = Buffer.concat([Buffer.alloc(CHUNK_HEADER_BYTES), sealed]);
    chunk.writeUInt32BE(sealed.length, 0);
    this.#crc = chunkCrc(chunk, this.#crc);
    chunk.writeUInt32BE(this.#crc, 4);
    await this.#file.write(chunk, this.#offset);
    this.#offset += chunk.length;
    this.#number += 1;
  }
}

class ChunkReader {
  readonly #file: DiskFile;
  readonly #path: string;
  readonly #key: EncryptionKey;
  readonly #header: Uint8Array;
  #offset: number;
  #crc: number;
  #number = 0;

  constructor(
    file: DiskFile,
    { path, header, key }: { readonly path: string; readonly header: Buffer; readonly key: EncryptionKey },
  ) {
    this.#file = file;
    this.#path = path;
    this.#header = header;
    this.#key = fileKey(key, header.subarray(SALT_OFFSET));
    this.#offset = header.length;
    this.#crc = crc32(header);
  }

  /** Returns the next chunk's content, which is empty at the end. */
  async next(): Promise<Uint8Array> {
    const head = Buffer.from(await this.#file.read({ offset: this.#offset, length: CHUNK_HEADER_BYTES }));
    const length = head.length < CHUNK_HEADER_BYTES ? 0 : head.readUInt32BE(0);
    if (length < AUTH_TAG_BYTES || length > SEALED_BYTES_MAX) throw this.#damaged("is truncated");
    const sealed = await this.#file.read({ offset: this.#offset + CHUNK_HEADER_BYTES, length });
    if (sealed.length < length) throw this.#damaged("is truncated");
    this.#crc = crc32(sealed, crc32(head.subarray(0, 4), this.#crc));
    if (head.readUInt32BE(4) !== this.#crc) throw this.#damaged("does not match its checksum");
    const plain = decrypt(this.#key, { bytes: sealed, header: this.#header, sequence: this.#number });
    if (plain === undefined) throw this.#damaged(`cannot be decrypted with key ${this.#key.id}`);
    this.#offset += CHUNK_HEADER_BYTES + length;
    this.#number += 1;
    return plain;
  }

  #damaged(what: string): SwarmError {
    return damagedLogError({
      path: this.#path,
      detail: `the snapshot's chunk ${this.#number} at byte ${this.#offset} ${what}`,
    });
  }
}

function encodeHeader(of: { readonly meta: SnapshotMeta; readonly keyId: number; readonly salt: Uint8Array }): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(MAGIC, 0);
  header.writeUInt32BE(VERSION, 4);
  header.writeUInt32BE(of.keyId, 8);
  header.writeBigUInt64BE(BigInt(of.meta.index), 16);
  header.writeBigUInt64BE(BigInt(of.meta.term), 24);
  header.set(of.salt, SALT_OFFSET);
  return header;
}

function decodeHeader(
  header: Buffer,
): { readonly keyId: number; readonly index: Index; readonly term: Term } | undefined {
  if (header.length < HEADER_BYTES || header.readUInt32BE(0) !== MAGIC || header.readUInt32BE(4) !== VERSION)
    return undefined;
  const index = Number(header.readBigUInt64BE(16));
  const term = Number(header.readBigUInt64BE(24));
  return { keyId: header.readUInt32BE(8), index, term };
}

function decodeMembership(bytes: Uint8Array, path: string): Membership {
  try {
    return membershipFromWire(RaftMembershipState.decode(bytes));
  } catch (error) {
    throw damagedLogError({ path, detail: `the snapshot's membership cannot be read: ${errorText(error)}` });
  }
}

/** Covers the length and the bytes, chained to the previous checksum. */
function chunkCrc(chunk: Buffer, before: number): number {
  return crc32(chunk.subarray(CHUNK_HEADER_BYTES), crc32(chunk.subarray(0, 4), before));
}

function tooLarge(index: Index): SwarmError {
  return exhausted(
    `the snapshot of entry ${index} exceeds ${SNAPSHOT_BYTES_MAX} bytes; remove objects that are not needed`,
  );
}
