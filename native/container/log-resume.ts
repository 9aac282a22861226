// Prepares a log for another run of its container. Line numbering must continue, because readers use it to order files
// and detect gaps. The search runs backward to the last stated number, so it reads no more than the last run wrote.

import { existsSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";

import { HEAD_BYTES, firstNumber, isNumberLine, statedNumber } from "./log-line.ts";

const CHUNK_BYTES = 256 * 1024;
const NEWLINE = 0x0a;

/** Returns the number of the next line, and truncates any partial line left by a power failure. */
export async function resumeLog(path: string): Promise<number> {
  for (const file of [path, `${path}.1`].filter((name) => existsSync(name))) {
    await using handle = await open(file, "r+");
    const { size } = await handle.stat();
    const end = await findEnd(handle, size);
    const completeBytes = end?.completeBytes ?? 0;
    if (completeBytes < size) await handle.truncate(completeBytes);
    if (end !== undefined) return end.next;
  }
  return 1;
}

/** Returns undefined if the file states no number. Readers ignore such a file. */
async function findEnd(handle: FileHandle, size: number): Promise<{ next: number; completeBytes: number } | undefined> {
  const buffer = Buffer.allocUnsafe(Math.min(size, CHUNK_BYTES + HEAD_BYTES));
  let completeBytes = 0;
  let newlines = 0;
  for (let to = size; to > 0; to -= CHUNK_BYTES) {
    const from = Math.max(0, to - CHUNK_BYTES);
    const chunk = buffer.subarray(0, (await handle.read(buffer, 0, buffer.length, from)).bytesRead);
    for (let at = to - from; at >= 0;) {
      at = at === 0 ? -1 : chunk.lastIndexOf(NEWLINE, at - 1);
      if (at < 0 && from > 0) break;
      const number = newlines === 0 ? undefined : at < 0 ? firstNumber(chunk) : statedNumber(chunk, at + 1);
      if (number !== undefined)
        return { next: number + newlines - (isNumberLine(chunk.subarray(at + 1)) ? 1 : 0), completeBytes };
      if (newlines++ === 0) completeBytes = from + at + 1;
    }
  }
  return undefined;
}
