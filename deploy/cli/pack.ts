// A file of numbered entries that can be read one at a time. It starts with the 32-bit offset of each entry and of the
// file's end.

import { openSync, readSync } from "node:fs";

const OFFSET_BYTES = 4;

export function encodePack(entries: readonly Buffer[]): Buffer {
  const offsets = Buffer.alloc((entries.length + 1) * OFFSET_BYTES);
  let end = offsets.length;
  offsets.writeUInt32LE(end);
  for (const [index, { length }] of entries.entries()) {
    end += length;
    offsets.writeUInt32LE(end, (index + 1) * OFFSET_BYTES);
  }
  return Buffer.concat([offsets, ...entries]);
}

/**
 * Returns a function that reads an entry, or undefined if the file is empty. The file stays open, so a running process
 * is not affected by an upgrade that replaces it.
 */
export function openPack(path: string): ((index: number) => Buffer) | undefined {
  const fd = openSync(path, "r");
  const read = ({ start, end }: Readonly<Record<"start" | "end", number>>): Buffer => {
    const bytes = Buffer.allocUnsafe(end - start);
    if (readSync(fd, bytes, 0, bytes.length, start) < bytes.length)
      throw new Error(`${path} is truncated: install tsswarm again`);
    return bytes;
  };
  const first = Buffer.alloc(OFFSET_BYTES);
  if (readSync(fd, first, 0, OFFSET_BYTES, 0) === 0) return undefined;
  const offsets = read({ start: 0, end: first.readUInt32LE() });
  const offsetOf = (index: number): number => offsets.readUInt32LE(index * OFFSET_BYTES);
  return (index) => read({ start: offsetOf(index), end: offsetOf(index + 1) });
}
