// Reads a text file that a user or operator provides, without reading past a size limit. It may be a pipe or a device.

import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { printBytes } from "./units.ts";

export const SMALL_FILE_BYTES_MAX: number = 4 * 1_048_576;

/** Reads at most `bytesMax` bytes. Rejects with the system's error. */
export function readStart(path: string, bytesMax: number): Promise<Buffer> {
  return buffer(createReadStream(path, { end: bytesMax - 1 }));
}

/** Rejects with the system's error, or with an error that states the limit. The caller names the file. */
export async function readSmallFile(path: string): Promise<string> {
  const bytes = await readStart(path, SMALL_FILE_BYTES_MAX + 1);
  if (bytes.length > SMALL_FILE_BYTES_MAX) throw new Error(`it is larger than ${printBytes(SMALL_FILE_BYTES_MAX)}`);
  return bytes.toString("utf8");
}
