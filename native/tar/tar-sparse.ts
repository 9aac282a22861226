// Parses sparse file maps: old GNU (in the header), PAX 0.x (in a record) and PAX 1.0 (before the data).

import { numberField } from "./tar-header.ts";
import { TAR_BLOCK, tarError, tarTooLarge } from "./tar-entry.ts";

/** A data region, in bytes. The gaps between regions are holes. */
export interface SparseRegion {
  readonly position: number;
  readonly length: number;
}

/** Reads up to `count` old GNU regions starting at `at`, stopping at the first empty slot. */
export function oldSparseRegions(
  block: Buffer,
  slots: { readonly at: number; readonly count: number; readonly offset: number },
): SparseRegion[] {
  const pieces: SparseRegion[] = [];
  for (let index = 0; index < slots.count; index++) {
    const at = slots.at + index * 24;
    if (block[at] === 0 || block[at + 12] === 0) break;
    pieces.push({
      position: numberField(block, { at, length: 12, offset: slots.offset, what: "sparse map" }),
      length: numberField(block, { at: at + 12, length: 12, offset: slots.offset, what: "sparse map" }),
    });
  }
  return pieces;
}

/** Parses a "GNU.sparse.map" record, which has the form "position,length,position,length". */
export function recordSparseRegions(record: Buffer, offset: number): SparseRegion[] {
  const text = record.toString("latin1");
  const numbers = text === "" ? [] : text.split(",").map((digits) => decimal(digits, offset));
  return pairs(numbers, offset);
}

/** Parses a PAX 1.0 map, which has one number per line, a block at a time. */
export class SparseMapText {
  readonly #offset: number;
  readonly #piecesMax: number;
  readonly #numbers: number[] = [];
  #line = "";

  constructor(options: { readonly offset: number; readonly piecesMax: number }) {
    this.#offset = options.offset;
    this.#piecesMax = options.piecesMax;
  }

  /** Parses one more block. Returns the regions once the map is complete, and undefined until then. */
  take(block: Buffer): SparseRegion[] | undefined {
    for (const byte of block.subarray(0, TAR_BLOCK)) {
      if (byte !== 0x0a) {
        this.#line += String.fromCharCode(byte);
        if (this.#line.length > 20) throw tarError(this.#offset, "sparse map contains an invalid number");
        continue;
      }
      this.#numbers.push(decimal(this.#line, this.#offset));
      this.#line = "";
      const count = this.#numbers[0] ?? 0;
      if (count > this.#piecesMax) throw tooMany(this.#offset);
      if (this.#numbers.length === 1 + 2 * count) return pairs(this.#numbers.slice(1), this.#offset);
    }
    return undefined;
  }
}

/** Throws SwarmError unless the regions are in order, fit in the file and add up to the stored data. */
export function checkRegions(
  pieces: readonly SparseRegion[],
  file: { readonly sizeBytes: number; readonly dataBytes: number; readonly offset: number; readonly piecesMax: number },
): void {
  if (pieces.length > file.piecesMax) throw tooMany(file.offset);
  let end = 0;
  let data = 0;
  for (const piece of pieces) {
    if (piece.position < end || piece.length < 0) throw tarError(file.offset, "sparse map is out of order");
    end = piece.position + piece.length;
    data += piece.length;
    if (end > file.sizeBytes) throw tarError(file.offset, "sparse map extends past the end of the file");
  }
  if (data !== file.dataBytes) throw tarError(file.offset, "sparse map does not match the file's data");
}

function tooMany(offset: number): Error {
  return tarTooLarge(offset, "sparse file has too many regions");
}

function decimal(digits: string, offset: number): number {
  const value = /^[0-9]{1,16}$/.test(digits) ? Number(digits) : NaN;
  if (!Number.isSafeInteger(value)) throw tarError(offset, "sparse map contains an invalid number");
  return value;
}

function pairs(numbers: readonly number[], offset: number): SparseRegion[] {
  if (numbers.length % 2 !== 0) throw tarError(offset, "sparse map has an incomplete region");
  const pieces: SparseRegion[] = [];
  for (let index = 0; index < numbers.length; index += 2) {
    pieces.push({ position: numbers[index] ?? 0, length: numbers[index + 1] ?? 0 });
  }
  return pieces;
}
