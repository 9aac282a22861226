// Encodes states and entries as a segment's compressed blocks, and decodes them. Pure. A block is small enough to
// process in one turn of the event loop.

import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { StoreChange_Action, StoreChanges } from "../../../proto/gen/control.ts";
import {
  type SegmentBlock,
  SegmentEntries,
  type SegmentEntry,
  type SegmentSpan,
} from "../../../proto/gen/history-segments.ts";
import { encoded } from "../../../proto/model/encoded.ts";
import { type KindAndObject, messageOf, normalizeObject } from "../../persistence/store/events.ts";
import { decodeChanges } from "./brief.ts";
import type { Detail } from "./types.ts";

/** Uncompressed size. A block ends with the object or entry that exceeds it. */
export const BLOCK_BYTES = 393_216;
/** State blocks are smaller, because all their objects are decoded at once. */
const STATE_BLOCK_BYTES = 131_072;
/** Well above the size of a block that ends with the largest transaction. */
export const BLOCK_BYTES_MAX = 4_194_304;

/** Yields the blocks that start a segment. A final empty entries block marks the state as complete. */
export function* stateBlocks(state: readonly KindAndObject[], span: SegmentSpan): Generator<SegmentBlock, void> {
  const empty = StoreChanges.create();
  let pieces: Uint8Array[] = [];
  let sizeBytes = 0;
  for (const [position, { kind, object }] of state.entries()) {
    const changes = [{ action: StoreChange_Action.CREATE, object: messageOf(kind, object) }];
    const piece = encoded(StoreChanges, { ...empty, changes });
    pieces.push(piece);
    sizeBytes += piece.length;
    if (sizeBytes < STATE_BLOCK_BYTES && position < state.length - 1) continue;
    yield { span: undefined, packed: pack(Buffer.concat(pieces)) };
    pieces = [];
    sizeBytes = 0;
  }
  yield entriesBlock([], span);
}

export function entriesBlock(entries: readonly SegmentEntry[], span: SegmentSpan): SegmentBlock {
  return { span, packed: pack(encoded(SegmentEntries, { entries })) };
}

export function objectsOf(block: SegmentBlock, detail: Detail): readonly KindAndObject[] {
  return decodeChanges(unpack(block), detail).changes.flatMap(({ object }) =>
    object === undefined ? [] : [normalizeObject(object)],
  );
}

export function entriesOf(block: SegmentBlock): readonly SegmentEntry[] {
  return SegmentEntries.decode(unpack(block)).entries;
}

function pack(bytes: Uint8Array): Uint8Array {
  return zstdCompressSync(bytes, { params: { [constants.ZSTD_c_compressionLevel]: 1 } });
}

function unpack({ packed }: SegmentBlock): Uint8Array {
  return zstdDecompressSync(packed, { maxOutputLength: BLOCK_BYTES_MAX });
}
