// A segment file: encrypted blocks, each bound to its offset. Each block has its own derived key, so a torn one can be
// overwritten safely. The length is stored at both ends, so the last block can be found without reading the others.
//
//   total length (u32, big-endian) | salt (16) | encrypted SegmentBlock | total length

import type { Disk, DiskFile, OpenMode } from "../../../proto/base/disk.ts";
import type { Random } from "../../../proto/base/random.ts";
import { SegmentBlock, type SegmentSpan } from "../../../proto/gen/history-segments.ts";
import {
  SALT_BYTES,
  type EncryptionKey,
  fileKey,
  encrypt,
  decrypt,
} from "../../persistence/replication/storage/encryption.ts";
import { BLOCK_BYTES_MAX } from "./blocks.ts";

const LENGTH_BYTES = 4;
const HEAD_BYTES = LENGTH_BYTES + SALT_BYTES;
const AHEAD_BYTES = 262_144;

type Readable = Pick<DiskFile, "read">;

export interface SegmentFileOptions {
  readonly disk: Disk;
  readonly random: Random;
  readonly path: string;
  readonly key: EncryptionKey;
  /** Identifies the log. Files from another log fail to decrypt, because its indexes refer to different entries. */
  readonly raftId: number;
}

export class SegmentFile {
  readonly #options: SegmentFileOptions;
  readonly #header: Uint8Array;
  /** The end of the last durable block. */
  #sizeBytes = 0;
  /** The end of the state blocks that have been written or read so far. */
  #stateBytes = 0;

  constructor(options: SegmentFileOptions) {
    this.#options = options;
    this.#header = Buffer.from(`history of ${options.raftId}`);
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get path(): string {
    return this.#options.path;
  }

  /** Returns the span of an existing file, ignoring a torn tail. Returns undefined if even the state is incomplete. */
  async load(): Promise<SegmentSpan | undefined> {
    const file = await this.#options.disk.open(this.path, "read");
    try {
      const size = await file.size();
      const last = await this.#read(file, size - (await lengthAt(file, size - LENGTH_BYTES)));
      let span: SegmentSpan | undefined;
      for (
        let found = last ?? (await this.#read(file, 0));
        found !== undefined;
        found = await this.#read(file, found.end)
      ) {
        span = found.block.span;
        this.#sizeBytes = found.end;
      }
      return span;
    } finally {
      await file.close();
    }
  }

  /** Creates the file atomically. */
  async create(blocks: Iterable<SegmentBlock>): Promise<void> {
    const { disk, path } = this.#options;
    const draft = `${path}.tmp`;
    try {
      await this.#write({ path: draft, mode: "create" }, blocks);
      await disk.rename({ from: draft, to: path });
    } catch (error) {
      await disk.remove(draft);
      throw error;
    }
  }

  /** Resolves when the block is durable. After a failure, the next block is written at the same offset. */
  append(block: SegmentBlock): Promise<void> {
    return this.#write({ path: this.path, mode: "write" }, [block]);
  }

  /** Throws at a corrupt block. With "entries", some state blocks may still come first. */
  async *blocks(from: "state" | "entries"): AsyncGenerator<SegmentBlock, void> {
    const file = await this.#options.disk.open(this.path, "read");
    try {
      const ahead = readingAhead(file, () => this.#sizeBytes);
      for (let offset = from === "state" ? 0 : this.#stateBytes; offset < this.#sizeBytes;) {
        const found = await this.#read(ahead, offset);
        if (found === undefined) throw new Error(`the block at byte ${offset} is corrupt`);
        offset = found.end;
        if (found.block.span === undefined) this.#stateBytes = Math.max(this.#stateBytes, offset);
        yield found.block;
      }
    } finally {
      await file.close();
    }
  }

  async #write(to: { readonly path: string; readonly mode: OpenMode }, blocks: Iterable<SegmentBlock>): Promise<void> {
    const { disk, key, random } = this.#options;
    const file = await disk.open(to.path, to.mode);
    let offset = this.#sizeBytes;
    try {
      for (const block of blocks) {
        const salt = random.bytes(SALT_BYTES);
        const bytes = SegmentBlock.encode(block).finish();
        const sealed = encrypt(fileKey(key, salt), { bytes, header: this.#header, sequence: offset });
        const length = Buffer.alloc(LENGTH_BYTES);
        length.writeUInt32BE(HEAD_BYTES + sealed.length + LENGTH_BYTES);
        const framed = Buffer.concat([length, salt, sealed, length]);
        await file.write(framed, offset);
        offset += framed.length;
        if (block.span === undefined) this.#stateBytes = offset;
      }
      await file.sync();
    } finally {
      await file.close();
    }
    this.#sizeBytes = offset;
  }

  async #read(
    file: Readable,
    offset: number,
  ): Promise<{ readonly block: SegmentBlock; readonly end: number } | undefined> {
    const length = await lengthAt(file, offset);
    if (length < HEAD_BYTES || length > BLOCK_BYTES_MAX) return undefined;
    const framed = await file.read({ offset, length });
    const key = fileKey(this.#options.key, framed.subarray(LENGTH_BYTES, HEAD_BYTES));
    const plain = decrypt(key, {
      bytes: framed.subarray(HEAD_BYTES, -LENGTH_BYTES),
      header: this.#header,
      sequence: offset,
    });
    return plain === undefined ? undefined : { block: SegmentBlock.decode(plain), end: offset + length };
  }
}

/**
 * Adds read-ahead, since most blocks are small. Bytes past the durable end are not cached, because they may be
 * overwritten.
 */
function readingAhead(file: Readable, durableBytes: () => number): Readable {
  let start = 0;
  let bytes: Uint8Array = new Uint8Array(0);
  return {
    read: async ({ offset, length }) => {
      if (offset + length > start + bytes.length) {
        start = offset;
        bytes = await file.read({ offset, length: Math.min(length + AHEAD_BYTES, durableBytes() - offset) });
      }
      return bytes.subarray(offset - start, offset - start + length);
    },
  };
}

/** Returns 0 for an offset outside the file. */
async function lengthAt(file: Readable, offset: number): Promise<number> {
  if (offset < 0) return 0;
  const bytes = await file.read({ offset, length: LENGTH_BYTES });
  return bytes.length < LENGTH_BYTES ? 0 : Buffer.from(bytes).readUInt32BE();
}
