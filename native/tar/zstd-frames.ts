// Finds frame boundaries in zstd data (RFC 8878, section 3.1). Some tools write many frames to make a layer seekable,
// and Node's decompressor stops at the end of a frame unless the input chunk ends there too.

import { type SwarmError, invalid } from "../../proto/base/errors.ts";

const MAGIC = 0xfd2fb528;
/** The magic number of a skippable frame. The last hex digit can be any value. */
const SKIPPABLE = 0x184d2a50;

type Field = "magic" | "length" | "skipped" | "descriptor" | "header" | "block" | "data" | "checksum";

/** Re-chunks the input so that no chunk spans two frames. Throws InvalidArgument if the last frame is truncated. */
export async function* zstdFrames(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const frames = new Frames();
  for await (const chunk of source) {
    let begin = 0;
    for (let at = 0; at < chunk.length;) {
      at += frames.take(chunk, at);
      if (!frames.isBetween) continue;
      yield chunk.subarray(begin, at);
      begin = at;
    }
    if (begin < chunk.length) yield chunk.subarray(begin);
  }
  if (!frames.isBetween) throw damaged("unexpected end of frame");
}

function damaged(why: string): SwarmError {
  return invalid(`corrupt or truncated zstd data in archive: ${why}`);
}

/** A state machine over frame fields. Invariant: the current field has at least one byte left. */
class Frames {
  #field: Field = "magic";
  #left = 4;
  /** The little-endian value read so far. Only short fields are accumulated. */
  #value = 0;
  #place = 1;
  #hasChecksum = false;
  #isLastBlock = false;

  /** True before the first frame and between frames. */
  get isBetween(): boolean {
    return this.#field === "magic" && this.#left === 4;
  }

  /** Consumes bytes up to the end of the current field and returns the count. */
  take(chunk: Uint8Array, at: number): number {
    const count = Math.min(this.#left, chunk.length - at);
    if (this.#field !== "data" && this.#field !== "skipped" && this.#field !== "header") {
      for (const byte of chunk.subarray(at, at + count)) {
        this.#value += byte * this.#place;
        this.#place *= 256;
      }
    }
    this.#left -= count;
    if (this.#left === 0) this.#next(this.#value);
    return count;
  }

  #enter(field: Field, length: number): void {
    this.#field = field;
    this.#left = length;
    this.#value = 0;
    this.#place = 1;
    if (length === 0) this.#next(0);
  }

  #next(value: number): void {
    switch (this.#field) {
      case "magic":
        if (value === MAGIC) this.#enter("descriptor", 1);
        else if (value - (value % 16) === SKIPPABLE) this.#enter("length", 4);
        else throw damaged("unexpected data after a frame");
        return;
      case "length":
        this.#enter("skipped", value);
        return;
      case "descriptor":
        this.#hasChecksum = (value & 4) !== 0;
        this.#enter("header", headerLength(value));
        return;
      case "header":
        this.#enter("block", 3);
        return;
      case "block":
        this.#isLastBlock = (value & 1) !== 0;
        // An RLE block stores one byte. Other blocks store as many as their size field says.
        this.#enter("data", ((value >> 1) & 3) === 1 ? 1 : value >> 3);
        return;
      case "data":
        if (!this.#isLastBlock) this.#enter("block", 3);
        else if (this.#hasChecksum) this.#enter("checksum", 4);
        else this.#enter("magic", 4);
        return;
      case "skipped":
      case "checksum":
        this.#enter("magic", 4);
    }
  }
}

/** The total size of the window, dictionary ID and content size fields that the descriptor declares. */
function headerLength(descriptor: number): number {
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const sizeFlag = descriptor >> 6;
  const dictionary = [0, 1, 2, 4][descriptor & 3] ?? 0;
  return (isSingleSegment ? 0 : 1) + dictionary + (sizeFlag === 0 ? (isSingleSegment ? 1 : 0) : 1 << sizeFlag);
}
