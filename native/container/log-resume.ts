// Readies a log for another run of its container. Lines are numbered on, because readers order the files and find gaps by the
// numbers. It reads backwards to the last line that tells one: no more than the last run wrote.

import { existsSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";

import { parseLogLine } from "./log-line.ts";

const CHUNK_BYTES = 256 * 1024;
/** Longer than a line that tells a number. */
const OVERLAP_BYTES = 32;
const NEWLINE = 0x0a;
const HASH = 0x23;

/** The number of the next line. What a power cut left of a last line is cut off. */
export async function resumeLog(path: string): Promise<number> {
  for (const file of [path, `${path}.1`].filter((name) => existsSync(name))) {
    const handle = await open(file, "r+");
    try {
      const { size } = await handle.stat();
      const end = await findEnd(handle, size);
      const wholeBytes = end?.wholeBytes ?? 0;
      if (wholeBytes < size) await handle.truncate(wholeBytes);
      if (end !== undefined) return end.next;
    } finally {
      await handle.close();
    }
  }
  return 1;
}

/** Undefined for a file without a number, of which readers read nothing. */
async function findEnd(handle: FileHandle, size: number): Promise<{ next: number; wholeBytes: number } | undefined> {
  const buffer = Buffer.allocUnsafe(Math.min(size, CHUNK_BYTES + OVERLAP_BYTES));
  let wholeBytes = 0;
  let newlines = 0;
  for (let to = size; to > 0; to -= CHUNK_BYTES) {
    const from = Math.max(0, to - CHUNK_BYTES);
    const chunk = buffer.subarray(0, (await handle.read(buffer, 0, buffer.length, from)).bytesRead);
    for (let at = to - from; at >= 0;) {
      at = at === 0 ? -1 : chunk.lastIndexOf(NEWLINE, at - 1);
      if (at < 0 && from > 0) break;
      const number = newlines > 0 ? numberAt(chunk, at + 1) : undefined;
      if (number !== undefined) return { next: number + newlines - 1, wholeBytes };
      if (newlines++ === 0) wholeBytes = from + at + 1;
    }
  }
  return undefined;
}

function numberAt(chunk: Buffer, start: number): number | undefined {
  if (chunk[start] !== HASH) return undefined;
  const line = parseLogLine(chunk.subarray(start, chunk.indexOf(NEWLINE, start)));
  return line?.kind === "number" ? line.next : undefined;
}
