// The backup format: a magic line, a header, the saved state in chunks, and a digest of all of it. It has every
// key and secret, so it is only written encrypted (encryption.ts).

import { createHash } from "node:crypto";
import { inChunks } from "../../../proto/base/bytes.ts";
import { type SwarmError, errorText, invalid } from "../../../proto/base/errors.ts";
import type { MissingImage } from "../../../proto/gen/backups.ts";
import { ENCRYPTED_BACKUP_HEADER } from "../../../proto/model/encrypted-backup.ts";

const MAGIC = Buffer.from("tsswarm backup\n");
/** Version 2 adds attachments. A backup without any has version 1, which every release reads. */
const VERSION = 2;
const CHUNK_BYTES_MAX = 262_144;
const HEADER_BYTES_MAX = 65_536;
/** As many as fit in the header. */
const MISSING_IMAGES_MAX = 190;
const STATE_BYTES_MAX = 1_073_741_824;
const DIGEST_BYTES = 32;

export interface BackupHeader {
  readonly clusterId: string;
  /** The log index at which the state was saved. */
  readonly index: number;
  readonly createdAtMs: number;
  /** The digest of the list of images that are stored beside the state, in a repository. */
  readonly imageCatalog?: string | undefined;
  /** Decrypts the project files among them. */
  readonly filesKey?: string | undefined;
  readonly missingImages?: readonly MissingImage[] | undefined;
  /** How many attachments follow the state. */
  readonly attachments?: number | undefined;
}

export type Attachment = AsyncIterable<Uint8Array>;

export interface Backup extends BackupHeader {
  /** In the format that Store.restore reads. */
  readonly state: Uint8Array;
}

/**
 * Layout: magic, header (length and JSON), chunks (length and bytes), a zero length, and the SHA-256 of everything
 * before it. Lengths are 32-bit big-endian.
 */
export function* encodeBackup(
  header: BackupHeader,
  pieces: Iterable<Uint8Array>,
): Generator<Uint8Array, void, undefined> {
  const digest = createHash("sha256");
  const hashed = (bytes: Uint8Array): Uint8Array => {
    digest.update(bytes);
    return bytes;
  };
  const { clusterId, createdAtMs, filesKey, imageCatalog, index } = header;
  const missingImages = header.missingImages?.slice(0, MISSING_IMAGES_MAX);
  const format = header.attachments ? { version: VERSION, attachments: header.attachments } : { version: 1 };
  const text = Buffer.from(
    JSON.stringify({ ...format, clusterId, index, createdAtMs, imageCatalog, filesKey, missingImages }),
  );
  yield hashed(Buffer.concat([MAGIC, lengthPrefix(text), text]));
  for (const piece of pieces) {
    for (const chunk of inChunks(piece, CHUNK_BYTES_MAX)) yield hashed(Buffer.concat([lengthPrefix(chunk), chunk]));
  }
  yield hashed(Buffer.alloc(4));
  yield digest.digest();
}

/** Appends each attachment as chunks and a zero length. Attachments must have their own checksums. */
export async function* encodeWithAttachments(
  header: BackupHeader,
  pieces: Iterable<Uint8Array>,
  attachments: readonly Attachment[],
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* encodeBackup({ ...header, attachments: attachments.length }, pieces);
  for (const attachment of attachments) {
    for await (const piece of attachment)
      for (const chunk of inChunks(piece, CHUNK_BYTES_MAX)) yield Buffer.concat([lengthPrefix(chunk), chunk]);
    yield Buffer.alloc(4);
  }
}

/** Throws InvalidArgument if the input is not a backup, is truncated or modified, or comes from a newer version. */
export async function decodeBackup(
  bytes: AsyncIterable<Uint8Array>,
  onAttachment?: (attachment: Attachment) => Promise<void>,
): Promise<Backup> {
  const input = new BackupReader(bytes);
  const magic = await input.take(MAGIC.byteLength);
  if (magic.toString() === ENCRYPTED_BACKUP_HEADER)
    throw invalidBackup("it is encrypted; provide its passphrase with --passphrase-file");
  if (!magic.equals(MAGIC)) throw invalidBackup("it is not a tsswarm backup");
  const header = parseHeader(await input.take(await input.length(HEADER_BYTES_MAX)));
  const chunks: Buffer[] = [];
  let total = 0;
  for await (const chunk of chunksOf(input)) {
    total += chunk.length;
    if (total > STATE_BYTES_MAX) throw invalidBackup(`it is larger than ${STATE_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  const expected = input.digest();
  if (!(await input.take(DIGEST_BYTES)).equals(expected)) throw invalidBackup("it is corrupt: checksum mismatch");
  for (let left = header.attachments ?? 0; left > 0; left--) await readAttachment(input, onAttachment);
  if (!(await input.isOver())) throw invalidBackup("it has trailing data");
  return { ...header, state: Buffer.concat(chunks) };
}

async function* chunksOf(input: BackupReader): AsyncGenerator<Buffer, void, undefined> {
  for (let length; (length = await input.length(CHUNK_BYTES_MAX)) > 0;) yield await input.take(length);
}

/** Skips what `use` leaves unread, and throws an error of the input even if `use` has caught it. */
async function readAttachment(input: BackupReader, use?: (attachment: Attachment) => Promise<void>): Promise<void> {
  const chunks = chunksOf(input);
  let last: Promise<IteratorResult<Buffer>> | undefined;
  const next = (): Promise<IteratorResult<Buffer>> => (last = Promise.resolve(last).then(() => chunks.next()));
  await use?.({ [Symbol.asyncIterator]: () => ({ next }) });
  while ((await next()).done !== true);
}

function parseHeader(text: Buffer): BackupHeader {
  let header: Partial<BackupHeader & { readonly version: number }>;
  try {
    header = JSON.parse(text.toString()) as typeof header;
  } catch (error) {
    throw invalidBackup(`its header cannot be read: ${errorText(error)}`);
  }
  const { attachments, clusterId, createdAtMs, filesKey, imageCatalog, index, missingImages, version } = header;
  if (version !== 1 && version !== VERSION)
    throw invalidBackup(
      `it has format version ${String(version)}, but this tsswarm reads version ${VERSION}; use a newer tsswarm`,
    );
  if (typeof clusterId !== "string" || !Number.isSafeInteger(index) || !Number.isSafeInteger(createdAtMs))
    throw invalidBackup("its header lacks the cluster id, log index or creation time");
  return {
    clusterId,
    createdAtMs: createdAtMs as number,
    index: index as number,
    ...(typeof imageCatalog === "string" && { imageCatalog }),
    ...(typeof filesKey === "string" && { filesKey }),
    ...(typeof attachments === "number" && { attachments }),
    ...(Array.isArray(missingImages) && { missingImages }),
  };
}

/** Reads exact byte counts from a stream of chunks and hashes what it has read. */
export class BackupReader {
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #digest = createHash("sha256");
  #rest: Buffer = Buffer.alloc(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  async take(length: number): Promise<Buffer> {
    const parts: Buffer[] = [];
    let missing = length;
    while (missing > 0) {
      if (this.#rest.byteLength === 0 && !(await this.#fill())) throw invalidBackup("it is truncated");
      const part = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(part.byteLength);
      missing -= part.byteLength;
      parts.push(part);
    }
    const taken = Buffer.concat(parts);
    this.#digest.update(taken);
    return taken;
  }

  async length(max: number): Promise<number> {
    const length = (await this.take(4)).readUInt32BE();
    if (length > max) throw invalidBackup("it is corrupt: a length is out of bounds");
    return length;
  }

  digest(): Buffer {
    return this.#digest.copy().digest();
  }

  async isOver(): Promise<boolean> {
    return this.#rest.byteLength === 0 && !(await this.#fill());
  }

  /** Returns false at the end of the stream. */
  async #fill(): Promise<boolean> {
    for (;;) {
      const next = await this.#source.next();
      if (next.done === true) return false;
      if (next.value.byteLength === 0) continue;
      this.#rest = Buffer.from(next.value.buffer, next.value.byteOffset, next.value.byteLength);
      return true;
    }
  }
}

export function lengthPrefix(bytes: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.byteLength);
  return length;
}

export function invalidBackup(why: string): SwarmError {
  return invalid(`the backup cannot be used: ${why}`);
}
