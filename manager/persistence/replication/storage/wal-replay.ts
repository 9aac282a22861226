// Reads and decrypts the WAL. A bad record at the end counts as a torn write only if nothing shows that it was ever
// synced. Anything else is corruption, and the log fails to open instead of discarding acknowledged data.

import type { Disk } from "../../../../proto/base/disk.ts";
import { type FoundRecord, RecordType, decodeRecord, findRecord } from "./record.ts";
import { decryptRecord } from "./encryption.ts";
import type { KeyRing } from "./key-ring.ts";
import { type SegmentFile, decodeSegment } from "./segment.ts";
import { damagedLogError } from "./wal-errors.ts";

/** Where the next record is written, and the record that it chains to. */
export interface LogEnd {
  readonly segment: SegmentFile;
  /** Offset in the last segment's file. */
  readonly offset: number;
  /**
   * The bytes from `offset` to here are left from a torn write and must be zeroed. Equals `offset` if there are none.
   */
  readonly dirtyEnd: number;
  readonly sequence: number;
  readonly crc: number;
  readonly lastRecord: { readonly offset: number; readonly bytes: Uint8Array };
}

/** The reader's verdict on a record. */
export type RecordResult =
  /** See WalWrite.top. */
  | { readonly kind: "taken"; readonly top: number }
  /** The record is invalid at this position, so the log is corrupt. */
  | { readonly kind: "refused"; readonly detail: string };

export interface ReplayReader {
  readonly signal: AbortSignal;
  /** Called for each segment before its other records. */
  onHead(head: Uint8Array): RecordResult;
  onRecord(record: { readonly type: number; readonly payload: Uint8Array }): RecordResult;
}

export interface ReplayedSegment {
  readonly file: SegmentFile;
  /** The highest `top` of its records. */
  top: number;
}

export interface ReplayOptions {
  readonly disk: Disk;
  readonly keys: KeyRing;
  /** In order. Must not be empty. */
  readonly segments: readonly SegmentFile[];
}

interface Position {
  sequence: number;
  crc: number;
}

/** Passes every record to the reader. Throws FailedPrecondition if the log is corrupt. */
export async function replayLog(
  options: ReplayOptions,
  reader: ReplayReader,
): Promise<{ readonly end: LogEnd; readonly segments: readonly ReplayedSegment[] }> {
  let position: Position | undefined;
  let end: LogEnd | undefined;
  const segments: ReplayedSegment[] = [];
  for (const [number, file] of options.segments.entries()) {
    reader.signal.throwIfAborted();
    const bytes = await readSegmentFile(options.disk, file.path);
    const before = options.segments[number - 1];
    if (before !== undefined && file.segment !== before.segment + 1) {
      throw damagedLogError({ path: file.path, detail: `the previous segment is missing (after ${before.path})` });
    }
    position ??= firstPosition(file, bytes);
    const segment: ReplayedSegment = { file, top: 0 };
    segments.push(segment);
    const last = number === options.segments.length - 1;
    end = new SegmentReplay({ segment, bytes, position, last, keys: options.keys }).run(reader);
  }
  if (end === undefined) throw new RangeError("a log has at least one segment");
  return { end, segments };
}

/** The oldest remaining segment chains to a deleted one, so its own first record supplies the starting position. */
function firstPosition(file: SegmentFile, bytes: Buffer): Position {
  const decoded = decodeRecord(bytes, 0);
  if (decoded.kind !== "record") throw damagedLogError({ path: file.path, detail: "its first record cannot be read" });
  return { sequence: decoded.record.sequence - 1, crc: decoded.record.previousCrc };
}

interface SegmentTask {
  readonly segment: ReplayedSegment;
  readonly bytes: Buffer;
  /** The position of the previous record. Updated during replay. */
  readonly position: Position;
  readonly last: boolean;
  readonly keys: KeyRing;
}

class SegmentReplay {
  readonly #task: SegmentTask;
  readonly #path: string;
  #offset = 0;

  constructor(task: SegmentTask) {
    this.#task = task;
    this.#path = task.segment.file.path;
  }

  run(reader: ReplayReader): LogEnd {
    const { segment, bytes, position } = this.#task;
    let lastRecord = { offset: 0, bytes: bytes.subarray(0, 0) };
    for (;;) {
      const decoded = decodeRecord(bytes, this.#offset);
      if (decoded.kind !== "record") {
        const reason = decoded.kind === "bad" ? decoded.reason : "its header is missing";
        const dirtyEnd = this.#checkTail(reason);
        return { segment: segment.file, offset: this.#offset, dirtyEnd, ...position, lastRecord };
      }
      const { record } = decoded;
      this.#checkChain(record);
      this.#take(record, reader);
      position.sequence = record.sequence;
      position.crc = record.crc;
      lastRecord = { offset: this.#offset, bytes: bytes.subarray(this.#offset, this.#offset + record.bytes) };
      this.#offset += record.bytes;
    }
  }

  #take(record: FoundRecord, reader: ReplayReader): void {
    const payload = this.#unseal(record);
    const isHead = this.#offset === 0;
    const taken = isHead ? reader.onHead(this.#head(record, payload)) : reader.onRecord({ type: record.type, payload });
    if (taken.kind === "refused") throw this.#damaged(`the record at byte ${this.#offset} ${taken.detail}`);
    this.#task.segment.top = Math.max(this.#task.segment.top, taken.top);
  }

  #head(record: FoundRecord, payload: Uint8Array): Uint8Array {
    const { file } = this.#task.segment;
    const found = record.type === RecordType.SEGMENT ? decodeSegment(payload) : undefined;
    if (found?.position.segment === file.segment && found.position.firstIndex === file.firstIndex) return found.head;
    throw this.#damaged("its first record belongs to a different file");
  }

  #unseal(record: FoundRecord): Uint8Array {
    if (record.keyId === 0) throw this.#damaged(`the record at byte ${this.#offset} is not encrypted`);
    const plain = decryptRecord(this.#task.keys.find(record.keyId, { path: this.#path }), record);
    if (plain !== undefined) return plain;
    throw this.#damaged(
      `the record at byte ${this.#offset} cannot be decrypted with key ${record.keyId}: the key is wrong or the record was modified`,
    );
  }

  #checkChain(record: FoundRecord): void {
    const { position } = this.#task;
    if (record.sequence === position.sequence + 1 && record.previousCrc === position.crc) return;
    throw this.#damaged(
      `the record at byte ${this.#offset} has sequence ${record.sequence} and does not follow record ${position.sequence}`,
    );
  }

  /**
   * Returns the end of a torn write, or the current offset if the rest is zeros. Throws if the bad record had been
   * synced.
   */
  #checkTail(reason: string): number {
    const { bytes, position, last } = this.#task;
    const offset = this.#offset;
    const dirtyEnd = lastNonZero(bytes) + 1;
    const sequence = position.sequence + 1;
    const where = `record ${sequence} at byte ${offset} cannot be read (${reason})`;
    if (dirtyEnd <= offset && offset > 0) return offset;
    // A segment is named only after its first record is synced, and a new one starts only when all earlier records are
    // synced.
    if (offset === 0) throw this.#damaged(`${where}, and it is the first record of the file`);
    if (!last) throw this.#damaged(`${where}, and later files show that it was synced`);
    // Records are synced one at a time, so an intact record after the bad one proves that the bad one was synced.
    const next = findRecord(bytes, { offset, sequence });
    if (next === undefined) return dirtyEnd;
    throw this.#damaged(`${where}, and an intact record after it, at byte ${next}, shows that it was synced`);
  }

  #damaged(detail: string): Error {
    return damagedLogError({ path: this.#path, detail });
  }
}

function lastNonZero(bytes: Buffer): number {
  let at = bytes.length - 1;
  const zeros = Buffer.alloc(65_536);
  while (at + 1 >= zeros.length && bytes.compare(zeros, 0, zeros.length, at + 1 - zeros.length, at + 1) === 0) {
    at -= zeros.length;
  }
  while (at >= 0 && bytes[at] === 0) at -= 1;
  return at;
}

async function readSegmentFile(disk: Disk, path: string): Promise<Buffer> {
  const file = await disk.open(path, "read");
  try {
    const bytes = await file.read({ offset: 0, length: await file.size() });
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  } finally {
    await file.close();
  }
}
