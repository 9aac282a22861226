// WAL segment files: their names, and preallocated spares. Spares are zeroed and synced in advance, because syncing an
// overwrite is two to three times cheaper than syncing a growing file. A spare is not part of the log until it is
// renamed.

import type { Disk, DiskFile } from "../../../../proto/base/disk.ts";

/** Identifies a segment within its log. */
export interface SegmentPosition {
  /** Starts at 1 and increases by one per segment. */
  readonly segment: number;
  /** The index of the next new entry when the segment was started. */
  readonly firstIndex: number;
}

/** "TSWL", followed by the log's format version. */
const MAGIC = 0x5453574c;
const VERSION = 2;
const HEADER_BYTES = 24;

export interface SegmentFile extends SegmentPosition {
  readonly path: string;
}

export interface Spare {
  readonly path: string;
  readonly file: DiskFile;
}

const NAME = /^wal-([0-9a-f]{14})-([0-9a-f]{14})\.log$/;
const SPARE = /^spare-\d+\.tmp$/;
const ZEROS_BYTES = 1_048_576;

/** Encodes a segment's first record: its position, followed by an opaque head. */
export function encodeSegment({
  position,
  head,
}: {
  readonly position: SegmentPosition;
  readonly head: Uint8Array;
}): Uint8Array {
  const bytes = Buffer.alloc(HEADER_BYTES);
  bytes.writeUInt32BE(MAGIC, 0);
  bytes.writeUInt32BE(VERSION, 4);
  bytes.writeBigUInt64BE(BigInt(position.segment), 8);
  bytes.writeBigUInt64BE(BigInt(position.firstIndex), 16);
  return Buffer.concat([bytes, head]);
}

/** Returns undefined if the payload is invalid or has another version. */
export function decodeSegment(
  payload: Uint8Array,
): { readonly position: SegmentPosition; readonly head: Uint8Array } | undefined {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  if (bytes.length < HEADER_BYTES || bytes.readUInt32BE(0) !== MAGIC || bytes.readUInt32BE(4) !== VERSION)
    return undefined;
  const position = { segment: Number(bytes.readBigUInt64BE(8)), firstIndex: Number(bytes.readBigUInt64BE(16)) };
  return { position, head: bytes.subarray(HEADER_BYTES) };
}

export function segmentPath(dir: string, position: SegmentPosition): string {
  return `${dir}/wal-${hex(position.segment)}-${hex(position.firstIndex)}.log`;
}

/** Sorts file names into segments, in order, and spares. */
export function readNames(
  dir: string,
  names: readonly string[],
): { readonly segments: readonly SegmentFile[]; readonly spares: readonly string[] } {
  const segments = names
    .flatMap((name) => {
      const match = NAME.exec(name);
      if (match === null) return [];
      return [
        {
          path: `${dir}/${name}`,
          segment: Number.parseInt(match[1] ?? "", 16),
          firstIndex: Number.parseInt(match[2] ?? "", 16),
        },
      ];
    })
    .sort((a, b) => a.segment - b.segment);
  return { segments, spares: names.filter((name) => SPARE.test(name)).map((name) => `${dir}/${name}`) };
}

/** Creates a durable, zero-filled file. On failure it tries to remove the file. */
export async function prepareSpare(
  disk: Disk,
  { dir, number, bytes }: { readonly dir: string; readonly number: number; readonly bytes: number },
): Promise<Spare> {
  const path = `${dir}/spare-${number}.tmp`;
  const file = await disk.open(path, "create");
  try {
    const zeros = Buffer.alloc(Math.min(bytes, ZEROS_BYTES));
    for (let at = 0; at < bytes; at += zeros.length) {
      await file.write(zeros.subarray(0, Math.min(zeros.length, bytes - at)), at);
    }
    await file.sync();
    return { path, file };
  } catch (error) {
    await discardSpare(disk, { path, file });
    throw error;
  }
}

/** Removes a spare. If that fails, opening the log tries again. */
export async function discardSpare(disk: Disk, spare: Spare): Promise<void> {
  await Promise.allSettled([spare.file.close()]);
  await Promise.allSettled([disk.remove(spare.path)]);
}

function hex(value: number): string {
  return value.toString(16).padStart(14, "0");
}
