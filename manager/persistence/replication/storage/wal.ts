// The write-ahead log: segment files in one directory, with one encrypted record and one sync per append. Record
// contents are opaque. Appends must not overlap, and none are accepted after a failed write or sync.

import { assert, defined } from "../../../../proto/base/assert.ts";
import { type Disk, type DiskFile, diskErrorCode } from "../../../../proto/base/disk.ts";
import { isDiskFull } from "../../../../proto/base/disk-full.ts";
import { type SwarmError, errorText } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { RECORD_HEADER_BYTES, RecordType, encodeRecord } from "./record.ts";
import { AUTH_TAG_BYTES, type EncryptionKey, recordEncryption } from "./encryption.ts";
import type { KeyRing } from "./key-ring.ts";
import {
  type SegmentPosition,
  type Spare,
  discardSpare,
  encodeSegment,
  prepareSpare,
  readNames,
  segmentPath,
} from "./segment.ts";
import { unwritableLogError } from "./wal-errors.ts";
import { type LogEnd, type ReplayReader, type ReplayedSegment, replayLog } from "./wal-replay.ts";

export const SEGMENT_BYTES = 16_777_216;
const PAYLOAD_BYTES_MAX = 4_194_304;

export interface WalOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly logger: Logger;
  readonly segmentBytes: number;
  readonly keys: KeyRing;
}

export interface WalReader extends ReplayReader {
  /** Called after all records are read and before the disk is modified. It can throw to reject the log. */
  onEnd(): Promise<void>;
}

/** The content of a segment's first record, apart from the segment number. */
export interface WalHead {
  /** The index of the next new entry. It is part of the file name. */
  readonly firstIndex: number;
  readonly payload: Uint8Array;
}

export interface WalWrite {
  readonly type: number;
  readonly payload: Uint8Array;
  /** dropThrough() can delete a segment once it reaches the highest `top` in that segment and all earlier ones. */
  readonly top: number;
}

export type AppendResult =
  | { readonly kind: "durable" }
  /** There is no space for another segment. Nothing was written, the log is intact, and the append can be retried. */
  | { readonly kind: "full"; readonly reason: string };

export class Wal {
  readonly #options: WalOptions;
  /** Called when a segment is started. The result must reflect everything written so far. */
  readonly #head: () => WalHead;
  /** Oldest first, and never empty. Appends go to the last one. */
  readonly #segments: ReplayedSegment[];
  #file: DiskFile;
  #offset: number;
  #sequence: number;
  #crc: number;
  #spareCount = 0;
  /** The spare that is ready or being prepared. Undefined once it has been taken. Never rejects. */
  #spare: Promise<Spare | { readonly error: unknown }> | undefined;
  /**
   * Set if the next sequence already encrypted a segment head that may be on disk. It must not encrypt anything else.
   */
  #mustRoll = false;
  #busy = false;
  /** The key for new records, once it is durable. */
  #sealKey: EncryptionKey | undefined;
  /** The key that each segment was started with. A segment from before the log was opened is absent. */
  readonly #firstKeyIds = new WeakMap<ReplayedSegment, number>();
  #failure: SwarmError | undefined;

  private constructor(
    options: WalOptions,
    state: {
      readonly segments: readonly ReplayedSegment[];
      readonly file: DiskFile;
      readonly end: LogEnd;
      readonly head: () => WalHead;
    },
  ) {
    this.#options = options;
    this.#head = state.head;
    this.#segments = [...state.segments];
    this.#file = state.file;
    this.#offset = state.end.offset;
    this.#sequence = state.end.sequence;
    this.#crc = state.end.crc;
  }

  /** Whether the directory has a log. An interrupted creation does not count. */
  static async exists({ disk, dir }: { readonly disk: Disk; readonly dir: string }): Promise<boolean> {
    try {
      return readNames(dir, await disk.list(dir)).segments.length > 0;
    } catch (error) {
      if (diskErrorCode(error) === "ENOENT") return false;
      throw error;
    }
  }

  /**
   * Opens an existing log and passes every record to the reader. Those records are durable when this resolves. Throws
   * disk errors, and FailedPrecondition if the log is corrupt.
   */
  static async open(options: WalOptions, reader: WalReader, head: () => WalHead): Promise<Wal> {
    const { disk, dir, logger, keys } = options;
    const found = readNames(dir, await disk.list(dir));
    const { end, segments } = await replayLog({ disk, keys, segments: found.segments }, reader);
    await reader.onEnd();
    for (const spare of found.spares) await disk.remove(spare);
    const file = await disk.open(end.segment.path, "write");
    try {
      if (end.dirtyEnd > end.offset) {
        const cut = { path: end.segment.path, at: end.offset, bytes: end.dirtyEnd - end.offset };
        logger.warn("the log ends in a record that was never synced; truncating it", cut);
        await file.write(Buffer.alloc(cut.bytes), end.offset);
      }
      // After a failed sync, the last record may be readable from the cache but not on disk, so rewrite it.
      await file.write(end.lastRecord.bytes, end.lastRecord.offset);
      await file.sync();
      await disk.syncDir(dir);
    } catch (error) {
      await Promise.allSettled([file.close()]);
      throw unwritableLogError({ path: end.segment.path, error });
    }
    const wal = new Wal(options, { segments, file, end, head });
    wal.#beginSpare();
    return wal;
  }

  /**
   * Atomically and durably creates the first segment, large enough for the initial records. The directory must not have
   * a log.
   */
  static async create(
    options: WalOptions,
    first: { readonly head: WalHead; readonly writes: readonly WalWrite[] },
  ): Promise<void> {
    const { disk, dir, segmentBytes, keys } = options;
    await disk.makeDir(dir);
    for (const spare of readNames(dir, await disk.list(dir)).spares) await disk.remove(spare);
    const position = { segment: 1, firstIndex: first.head.firstIndex };
    const chain = new Chain({ sequence: 0, crc: 0, key: await keys.current() });
    const records = [
      chain.encode(RecordType.SEGMENT, encodeSegment({ position, head: first.head.payload })),
      ...first.writes.map((write) => chain.encode(write.type, write.payload)),
    ];
    const bytes = Buffer.concat(records);
    const spare = await prepareSpare(disk, { dir, number: 0, bytes: Math.max(segmentBytes, bytes.length) });
    try {
      await spare.file.write(bytes, 0);
      await spare.file.sync();
    } finally {
      await spare.file.close();
    }
    await disk.rename({ from: spare.path, to: segmentPath(dir, position) });
    await disk.syncDir(dir);
  }

  /** Returns the maximum payload size of one record. */
  static payloadBytesMax(segmentBytes: number): number {
    return Math.min(PAYLOAD_BYTES_MAX, Math.floor(segmentBytes / 2));
  }

  /**
   * Writes and syncs one record. Throws Unavailable if that fails, in which case the record may or may not be durable
   * and no more appends are accepted.
   */
  async append(write: WalWrite): Promise<AppendResult> {
    assert(!this.#busy, "one append to the log at a time");
    if (this.#failure !== undefined) throw this.#failure;
    this.#busy = true;
    try {
      // With the key cached, nothing is awaited before the write, so other pending work cannot delay it.
      const cached = this.#sealKey;
      const key = cached === undefined || this.#options.keys.isRetired(cached.id) ? await this.#key() : cached;
      if ("kind" in key) return key;
      this.#sealKey = key;
      const isFull = this.#offset + encryptedRecordBytes(write.payload) > this.#options.segmentBytes;
      if (this.#mustRoll || isFull || this.#isRetired(this.#current())) {
        const rolled = await this.#roll(key);
        if (rolled.kind === "full") return rolled;
      }
      await this.#write(key, write);
      return { kind: "durable" };
    } finally {
      this.#busy = false;
    }
  }

  /** Removes the segments that hold nothing above `top`. A failed removal is logged and retried later. */
  async dropThrough(top: number): Promise<void> {
    for (;;) {
      const [oldest, next] = this.#segments;
      if (oldest === undefined || next === undefined || oldest.top > top) return;
      try {
        await this.#options.disk.remove(oldest.file.path);
        await this.#options.disk.syncDir(this.#options.dir);
      } catch (error) {
        const path = oldest.file.path;
        this.#options.logger.warn("cannot remove an old segment of the log", { path, error: errorText(error) });
        return;
      }
      this.#segments.shift();
    }
  }

  /** Whether a segment may hold records under a retired key. The first append after `retire` starts a new one. */
  get hasRetired(): boolean {
    return this.#segments.some((segment) => this.#isRetired(segment));
  }

  #isRetired(segment: ReplayedSegment): boolean {
    return this.#options.keys.isRetired(this.#firstKeyIds.get(segment) ?? 0);
  }

  /** Closes the files. No append may be in progress. */
  async close(): Promise<void> {
    assert(!this.#busy, "the log is closed only when no append is under way");
    this.#failure ??= unwritableLogError({ path: this.#options.dir, error: new Error("the log is closed") });
    const spare = await this.#spare;
    if (spare !== undefined && "file" in spare) await discardSpare(this.#options.disk, spare);
    await Promise.allSettled([this.#file.close()]);
  }

  /** The log is unchanged until the new key is durable, so a failure here is reported as "full". */
  async #key(): Promise<EncryptionKey | (AppendResult & { readonly kind: "full" })> {
    try {
      return await this.#options.keys.current().catch((error: unknown) => this.#keyWithoutSpare(error));
    } catch (error) {
      return this.#full("cannot write a key for the log", error);
    }
  }

  /** Retries with the spare's space. Otherwise a manager that restarts on a full disk could not vote or be elected. */
  async #keyWithoutSpare(error: unknown): Promise<EncryptionKey> {
    const spare = isDiskFull(error) ? await this.#spare : undefined;
    if (spare === undefined) throw error;
    this.#spare = undefined;
    if ("file" in spare) await discardSpare(this.#options.disk, spare);
    const key = await this.#options.keys.current();
    this.#beginSpare();
    return key;
  }

  async #write(key: EncryptionKey, write: WalWrite): Promise<void> {
    const chain = this.#chain(key);
    const bytes = chain.encode(write.type, write.payload);
    const segment = this.#current();
    // The segment may contain the record even if the write fails.
    segment.top = Math.max(segment.top, write.top);
    try {
      await this.#file.writeDurably(bytes, this.#offset);
    } catch (error) {
      throw this.#fail(error);
    }
    this.#offset += bytes.length;
    this.#advance(chain);
  }

  #chain(key: EncryptionKey): Chain {
    return new Chain({ sequence: this.#sequence, crc: this.#crc, key });
  }

  #advance(chain: Chain): void {
    this.#sequence = chain.sequence;
    this.#crc = chain.crc;
  }

  #current(): ReplayedSegment {
    return defined(this.#segments.at(-1), "a segment");
  }

  #fail(error: unknown): SwarmError {
    this.#failure = unwritableLogError({ path: this.#options.dir, error });
    return this.#failure;
  }

  #full(what: string, error: unknown): AppendResult & { readonly kind: "full" } {
    const { dir, logger } = this.#options;
    logger.error(what, { dir, error: errorText(error) });
    const reason = `there is no room for the manager's log in ${dir}: ${errorText(error)}; free some space on its disk and try again`;
    return { kind: "full", reason };
  }

  /**
   * Starts the next segment. The log is unchanged until the spare is renamed, so earlier failures are reported as
   * "full".
   */
  async #roll(key: EncryptionKey): Promise<AppendResult> {
    const { disk, dir } = this.#options;
    const ready = (await this.#spare) ?? { error: undefined };
    this.#spare = undefined;
    let spare = "file" in ready ? ready : undefined;
    const head = this.#head();
    const position: SegmentPosition = { segment: this.#current().file.segment + 1, firstIndex: head.firstIndex };
    const chain = this.#chain(key);
    const header = chain.encode(RecordType.SEGMENT, encodeSegment({ position, head: head.payload }));
    try {
      spare ??= await this.#prepare();
      this.#mustRoll = true;
      await spare.file.write(header, 0);
      await spare.file.sync();
    } catch (error) {
      if (spare !== undefined) await discardSpare(disk, spare);
      return this.#full("cannot begin a new segment of the log", error);
    }
    const path = segmentPath(dir, position);
    try {
      await disk.rename({ from: spare.path, to: path });
      await disk.syncDir(dir);
    } catch (error) {
      await Promise.allSettled([spare.file.close()]);
      throw this.#fail(error);
    }
    this.#mustRoll = false;
    const old = this.#file;
    this.#file = spare.file;
    this.#offset = header.length;
    this.#advance(chain);
    this.#segments.push({ file: { ...position, path }, top: 0 });
    this.#firstKeyIds.set(this.#current(), key.id);
    await Promise.allSettled([old.close()]);
    this.#beginSpare();
    return { kind: "durable" };
  }

  #beginSpare(): void {
    this.#spare = this.#prepare().catch((error: unknown) => {
      this.#options.logger.warn("cannot prepare the next segment of the log", {
        dir: this.#options.dir,
        error: errorText(error),
      });
      return { error };
    });
  }

  #prepare(): Promise<Spare> {
    this.#spareCount += 1;
    const { disk, dir, segmentBytes } = this.#options;
    return prepareSpare(disk, { dir, number: this.#spareCount, bytes: segmentBytes });
  }
}

/** Encodes consecutive records. Only one record is in flight at a time, so all earlier ones are synced. */
class Chain {
  sequence: number;
  crc: number;
  readonly #key: EncryptionKey;

  constructor(state: { readonly sequence: number; readonly crc: number; readonly key: EncryptionKey }) {
    this.sequence = state.sequence;
    this.crc = state.crc;
    this.#key = state.key;
  }

  encode(type: number, payload: Uint8Array): Uint8Array {
    const position = { sequence: this.sequence + 1, syncedSequence: this.sequence, previousCrc: this.crc };
    const { bytes, crc } = encodeRecord(
      { type, keyId: this.#key.id, ...position, payload },
      recordEncryption(this.#key),
    );
    this.sequence += 1;
    this.crc = crc;
    return bytes;
  }
}

/** Returns an upper bound on the record's size in the file. */
function encryptedRecordBytes(payload: Uint8Array): number {
  return RECORD_HEADER_BYTES + payload.length + AUTH_TAG_BYTES + 7;
}
