// Reads a plain or compressed tar into a draft. Files are recorded by their offset in the tar, so they are never
// created on disk. Blocking: runs in a Worker.

import { Readable } from "node:stream";
import { TarReader, type TarSink, blocking, decompress, detectCompression } from "../../../native/index.ts";
import { exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import { type Content, ContentReader, extend, headOf, storedBytes } from "./content.ts";
import { PART_BYTES } from "./draft.ts";
import { type Target, putEntry } from "./entries.ts";
import type { Spool } from "./spool.ts";
import { throwIfStopped } from "./stop.ts";

/** An archive may expand to this many times its size, plus a fixed allowance. Text and binaries stay below 20 times. */
const GROWTH_MAX = 200;
const GROWTH_BYTES_FREE = 2 * 1024 ** 3;
const HEADER_BYTES = 512;

/** Decides by content, not by file name. */
export async function isArchive(content: Content): Promise<boolean> {
  let head = Buffer.alloc(0);
  try {
    for await (const piece of plain(content)) {
      head = Buffer.concat([head, piece.subarray(0, HEADER_BYTES)]);
      if (head.length >= HEADER_BYTES) return blocking.decodeHeader(head, 0).path !== "";
    }
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument")) throw error;
  }
  return false;
}

/** `spool` must be empty. It receives the uncompressed tar unless that is already stored contiguously. */
export async function readArchive(archive: Content, target: Target, spool: Spool): Promise<void> {
  const [first] = archive.extents;
  const isInPlace = first?.length === archive.size && detectCompression(headOf(archive, 8)) === "none";
  const location = isInPlace ? { holder: archive.holder, start: first.offset } : { holder: spool.holder, start: 0 };
  const tar = new TarReader(sinkOf(target, location, growthLimit(archive)));
  const grow = growthLimit(archive);
  using reader = new ContentReader();
  for await (const piece of isInPlace ? reader.read(archive) : plain(archive)) {
    grow(piece.length);
    tar.push(piece);
    if (!isInPlace) spool.append(piece);
  }
  tar.finish();
}

function sinkOf(
  target: Target,
  { holder, start }: { readonly holder: string; readonly start: number },
  grow: (bytes: number) => void,
): TarSink {
  let content: Content;
  let offset = 0;
  return {
    entry(entry) {
      const { sizeBytes: size, sparse } = entry;
      offset = start + entry.dataOffset;
      // Start with one element, because an empty array allocates room for sixteen on its first push.
      content = { holder, size, extents: sparse ? [] : [{ position: 0, length: 0, offset }] };
      putEntry(target, entry, content);
    },
    data({ length }, position) {
      extend(content, { position, length, offset });
      offset += length;
    },
    end() {
      if (content.extents.length > 1) target.draft.spend(content.extents.length * PART_BYTES);
      grow(storedBytes(content));
    },
  };
}

function growthLimit({ extents }: Content): (bytes: number) => void {
  let left = extents.reduce((sum, { length }) => sum + length * GROWTH_MAX, GROWTH_BYTES_FREE);
  return (bytes) => {
    throwIfStopped();
    left -= bytes;
    if (left >= 0) return;
    throw exhausted(
      `the archive unpacks to more than 2 GiB and ${GROWTH_MAX} times its size: if that is intended, COPY it and unpack it with RUN`,
    );
  };
}

function plain(content: Content): AsyncIterable<Uint8Array> {
  const copies = function* (): Generator<Uint8Array> {
    using reader = new ContentReader();
    for (const piece of reader.read(content)) yield Buffer.from(piece);
  };
  return decompress(Readable.from(copies()));
}
