// Encodes the plaintext payloads of WAL records: segment heads, entries with the hard state, and installed snapshots.
// Pure. Numbers are big-endian.

import type { Entry, EntryType, HardState, Index, RaftId, Term } from "raft-ts";

/** A log's immutable identity, stored in the first record of each segment. */
export interface StorageMeta {
  readonly raftId: RaftId;
  readonly nodeId: string;
  readonly clusterId: string;
}

export interface LogPosition {
  readonly index: Index;
  readonly term: Term;
}

/** The state from earlier segments that may still be needed after they are deleted. */
export interface SegmentHead {
  readonly meta: StorageMeta;
  readonly hard: HardState;
  /** The last entry before this segment. */
  readonly base: LogPosition;
}

/** The entries are consecutive and replace existing ones from their first index on. */
export interface Batch {
  /** Null if unchanged. */
  readonly hard: HardState | null;
  readonly entries: readonly Entry[];
}

const HEAD_FIXED_BYTES = 7 * 8;
const HARD_BYTES = 3 * 8;
/** A flag, the hard state, the first index and the count. */
const BATCH_FIXED_BYTES = 1 + HARD_BYTES + 8 + 4;
const ENTRY_FIXED_BYTES = 8 + 1 + 4;
const POSITION_BYTES = 2 * 8;

export function encodeHead({ meta, hard, base }: SegmentHead): Uint8Array {
  const names = [Buffer.from(meta.nodeId), Buffer.from(meta.clusterId)];
  const fixed = Buffer.alloc(HEAD_FIXED_BYTES);
  const numbers = [meta.raftId, hard.term, hard.vote, hard.commit, base.index, base.term];
  for (const [at, number] of numbers.entries()) writeNumber(fixed, { number, at: at * 8 });
  for (const [at, name] of names.entries()) fixed.writeUInt16BE(name.length, 48 + at * 2);
  return Buffer.concat([fixed, ...names]);
}

/** Returns undefined if the payload is invalid. */
export function decodeHead(payload: Uint8Array): SegmentHead | undefined {
  const bytes = view(payload);
  if (bytes.length < HEAD_FIXED_BYTES) return undefined;
  const nodeEnd = HEAD_FIXED_BYTES + bytes.readUInt16BE(48);
  const clusterEnd = nodeEnd + bytes.readUInt16BE(50);
  const [raftId, term, vote, commit, index, baseTerm] = readNumbers(bytes, { count: 6, at: 0 }) ?? [];
  if (clusterEnd !== bytes.length || raftId === undefined || term === undefined || vote === undefined) return undefined;
  if (commit === undefined || index === undefined || baseTerm === undefined) return undefined;
  const nodeId = bytes.toString("utf8", HEAD_FIXED_BYTES, nodeEnd);
  const clusterId = bytes.toString("utf8", nodeEnd, clusterEnd);
  return { meta: { raftId, nodeId, clusterId }, hard: { term, vote, commit }, base: { index, term: baseTerm } };
}

/** Returns the size of one entry in a batch. */
export function entryPayloadBytes(entry: Entry): number {
  return ENTRY_FIXED_BYTES + entry.data.length;
}

export function encodeBatch({ hard, entries }: Batch): Uint8Array {
  const total = entries.reduce((sum, entry) => sum + entryPayloadBytes(entry), BATCH_FIXED_BYTES);
  const bytes = Buffer.alloc(total);
  bytes.writeUInt8(hard === null ? 0 : 1, 0);
  const numbers = [hard?.term ?? 0, hard?.vote ?? 0, hard?.commit ?? 0, entries[0]?.index ?? 0];
  for (const [position, number] of numbers.entries()) writeNumber(bytes, { number, at: 1 + position * 8 });
  bytes.writeUInt32BE(entries.length, 1 + numbers.length * 8);
  let at = BATCH_FIXED_BYTES;
  for (const entry of entries) {
    writeNumber(bytes, { number: entry.term, at });
    bytes.writeUInt8(entry.type, at + 8);
    bytes.writeUInt32BE(entry.data.length, at + 9);
    bytes.set(entry.data, at + ENTRY_FIXED_BYTES);
    at += entryPayloadBytes(entry);
  }
  return bytes;
}

/** The entries' data are views into `payload`. Returns undefined if the payload is invalid. */
export function decodeBatch(payload: Uint8Array): Batch | undefined {
  const bytes = view(payload);
  if (bytes.length < BATCH_FIXED_BYTES) return undefined;
  const flag = bytes.readUInt8(0);
  const [term, vote, commit, firstIndex] = readNumbers(bytes, { count: 4, at: 1 }) ?? [];
  if (flag > 1 || term === undefined || vote === undefined || commit === undefined || firstIndex === undefined)
    return undefined;
  const count = bytes.readUInt32BE(1 + HARD_BYTES + 8);
  if (!Number.isSafeInteger(firstIndex + count)) return undefined;
  const entries = decodeEntries(bytes.subarray(BATCH_FIXED_BYTES), { count, firstIndex });
  return entries === undefined ? undefined : { hard: flag === 0 ? null : { term, vote, commit }, entries };
}

export function encodeInstalled({
  position,
  batch,
}: {
  readonly position: LogPosition;
  readonly batch: Batch;
}): Uint8Array {
  const bytes = Buffer.alloc(POSITION_BYTES);
  writeNumber(bytes, { number: position.index, at: 0 });
  writeNumber(bytes, { number: position.term, at: 8 });
  return Buffer.concat([bytes, encodeBatch(batch)]);
}

/** Returns undefined if the payload is invalid. */
export function decodeInstalled(
  payload: Uint8Array,
): { readonly position: LogPosition; readonly batch: Batch } | undefined {
  const bytes = view(payload);
  if (bytes.length < POSITION_BYTES) return undefined;
  const [index, term] = readNumbers(bytes, { count: 2, at: 0 }) ?? [];
  const batch = decodeBatch(bytes.subarray(POSITION_BYTES));
  if (index === undefined || term === undefined || batch === undefined) return undefined;
  return { position: { index, term }, batch };
}

function decodeEntries(
  bytes: Buffer,
  { count, firstIndex }: { readonly count: number; readonly firstIndex: Index },
): readonly Entry[] | undefined {
  const entries: Entry[] = [];
  let at = 0;
  while (entries.length < count) {
    if (at + ENTRY_FIXED_BYTES > bytes.length) return undefined;
    const [term] = readNumbers(bytes, { count: 1, at }) ?? [];
    const type = entryType(bytes.readUInt8(at + 8));
    const from = at + ENTRY_FIXED_BYTES;
    const length = bytes.readUInt32BE(at + 9);
    if (term === undefined || type === undefined || length > bytes.length - from) return undefined;
    entries.push({ term, type, index: firstIndex + entries.length, data: bytes.subarray(from, from + length) });
    at = from + length;
  }
  return at === bytes.length ? entries : undefined;
}

function entryType(number: number): EntryType | undefined {
  return number === 0 || number === 1 || number === 2 ? number : undefined;
}

function writeNumber(bytes: Buffer, { number, at }: { readonly number: number; readonly at: number }): void {
  bytes.writeUInt32BE(Math.floor(number / 0x1_0000_0000), at);
  bytes.writeUInt32BE(number >>> 0, at + 4);
}

/** Returns undefined if any of them is not a safe integer. */
function readNumbers(
  bytes: Buffer,
  { count, at }: { readonly count: number; readonly at: number },
): readonly number[] | undefined {
  const numbers = Array.from(
    { length: count },
    (_, position) => bytes.readUInt32BE(at + position * 8) * 0x1_0000_0000 + bytes.readUInt32BE(at + position * 8 + 4),
  );
  return numbers.every(Number.isSafeInteger) ? numbers : undefined;
}

function view(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
