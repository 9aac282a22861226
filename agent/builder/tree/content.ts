// File contents, read in place from a layer or from an archive that is never unpacked. Blocking: runs in a Worker.

import { createHash } from "node:crypto";
import { type BigIntStats, closeSync, openSync, readSync } from "node:fs";
import { blocking } from "../../../native/index.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { throwIfStopped } from "./stop.ts";

const READ_BYTES = 256 * 1024;
const ZEROS = new Uint8Array(READ_BYTES);

export interface Extent {
  /** The position within the content. */
  readonly position: number;
  readonly length: number;
  /** The offset within the backing file. */
  readonly offset: number;
}

export interface Content {
  /** The host path of the backing file, as a byte string. */
  readonly holder: string;
  /** In ascending order. The gaps between extents are holes. */
  readonly extents: Extent[];
  size: number;
  digest?: string;
}

export function contentAt(holder: string, stat: BigIntStats): Content {
  const size = Number(stat.size);
  const whole = { holder, size, extents: [{ position: 0, length: size, offset: 0 }] };
  if (size < blocking.HOLES_BYTES_MIN) return whole;
  using reader = new ContentReader();
  const pieces = blocking.sparseMapOf(reader.open(holder), stat)?.pieces.slice(0, -1);
  return {
    holder,
    size,
    extents: pieces?.map(({ position, length }) => ({ position, length, offset: position })) ?? whole.extents,
  };
}

export function extend({ extents }: Content, next: Extent): void {
  const last = extents.at(-1);
  if (last !== undefined && last.position + last.length === next.position && last.offset + last.length === next.offset)
    extents[extents.length - 1] = { ...last, length: last.length + next.length };
  else extents.push(next);
}

/** Returns the bytes that a layer stores for the content, which is less than its size if it has large holes. */
export function storedBytes({ extents, size }: Content): number {
  const data = extents.reduce((sum, { length }) => sum + length, 0);
  return size - data < blocking.HOLES_BYTES_MIN ? size : data;
}

/** Reads one file at a time. Each chunk is valid only until the next one is read. */
export class ContentReader implements Disposable {
  readonly #buffer = Buffer.allocUnsafe(READ_BYTES);
  #last: { readonly holder: string; readonly fd: number } | undefined;

  open(holder: string): number {
    if (this.#last?.holder === holder) return this.#last.fd;
    this[Symbol.dispose]();
    this.#last = { holder, fd: openSync(Buffer.from(holder, "latin1"), "r") };
    return this.#last.fd;
  }

  *read({ extents, holder, size }: Content, withHoles = true): Generator<Uint8Array> {
    let end = 0;
    for (const { length, offset, position } of extents) {
      if (withHoles && position > end) yield* zeros(position - end);
      for (let done = 0; done < length;) {
        throwIfStopped();
        const read = readSync(this.open(holder), this.#buffer, 0, Math.min(READ_BYTES, length - done), offset + done);
        if (read === 0) throw new SwarmError("Internal", `${holder} was truncated while being read`);
        done += read;
        yield this.#buffer.subarray(0, read);
      }
      end = position + length;
    }
    if (withHoles && size > end) yield* zeros(size - end);
  }

  digest(content: Content): string {
    if (content.digest !== undefined) return content.digest;
    const isDense = storedBytes(content) === content.size;
    const map = isDense ? [] : content.extents.map(({ length, position }) => `${position}+${length}`);
    const hash = createHash("sha256").update(`${content.size} ${map.join()}\n`);
    for (const piece of this.read(content, isDense)) hash.update(piece);
    content.digest = hash.digest("base64");
    return content.digest;
  }

  [Symbol.dispose](): void {
    if (this.#last !== undefined) closeSync(this.#last.fd);
    this.#last = undefined;
  }
}

export function* zeros(length: number): Generator<Uint8Array> {
  for (let left = length; left > 0; left -= READ_BYTES) {
    throwIfStopped();
    yield ZEROS.subarray(0, left);
  }
}

/** Returns at most the first `bytesMax` bytes. */
export function headOf(content: Content, bytesMax: number): Buffer {
  using reader = new ContentReader();
  const head = Buffer.alloc(Math.min(content.size, bytesMax));
  let filled = 0;
  for (const piece of reader.read(content)) {
    head.set(piece.subarray(0, head.length - filled), filled);
    filled += piece.length;
    if (filled >= head.length) break;
  }
  return head;
}
