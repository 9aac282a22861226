// Finds the data regions of a sparse file and encodes them in GNU's PAX 1.0 sparse format. Blocks, so use it only in a
// Worker.

import type { BigIntStats } from "node:fs";
import { padToBlock } from "../../proto/base/tar-blocks.ts";
import { check, errnoName, lastErrno, libc } from "../ffi.ts";
import { TAR_LIMITS } from "./tar-entry.ts";
import type { SparseRegion } from "./tar-sparse.ts";

const SEEK_DATA = 3;
const SEEK_HOLE = 4;
/**
 * Files with less hole space are written in full, because some tools cannot handle sparse layers. A lastlog with a
 * large UID has hundreds of times this much.
 */
export const HOLES_BYTES_MIN: number = 1024 ** 3;

const lseek = libc<(fd: number, offset: number, whence: number) => number>(
  "int64_t lseek64(int fd, int64_t offset, int whence)",
);

export interface SparseMap {
  readonly pieces: readonly SparseRegion[];
  /** The encoded map, padded to whole blocks. It precedes the data. */
  readonly text: Uint8Array;
  readonly pax: Readonly<Record<string, string>>;
}

/** Returns undefined if the file should be written in full. */
export function sparseMapOf(fd: number, stat: BigIntStats): SparseMap | undefined {
  if (stat.size - stat.blocks * 512n < HOLES_BYTES_MIN) return undefined;
  const size = Number(stat.size);
  const pieces: SparseRegion[] = [];
  for (let end = 0; end < size;) {
    const position = lseek(fd, end, SEEK_DATA);
    if (position >= size || (position < 0 && errnoName(lastErrno()) === "ENXIO")) break;
    end = Math.min(size, check(lseek(fd, position, SEEK_HOLE), "cannot find the holes in a sparse file"));
    if (pieces.push({ position, length: end - position }) >= TAR_LIMITS.sparsePiecesMax) return undefined;
  }
  return sparseMap(pieces, size);
}

export function sparseMap(data: readonly SparseRegion[], size: number): SparseMap {
  const pieces = [...data, { position: size, length: 0 }];
  const lines = [pieces.length, ...pieces.flatMap(({ length, position }) => [position, length]), ""];
  const pax = { "GNU.sparse.major": "1", "GNU.sparse.minor": "0", "GNU.sparse.realsize": String(size) };
  return { pieces, pax, text: padToBlock(Buffer.from(lines.join("\n"))) };
}
