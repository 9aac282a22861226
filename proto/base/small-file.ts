// Reads a text file that a user or operator provides, without reading past a size limit. It may be a pipe or a device.

import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { decodeLeniently, decodeText } from "./text-file.ts";
import { printBytes } from "./units.ts";

export const SMALL_FILE_BYTES_MAX: number = 4 * 1_048_576;

/** Reads at most `bytesMax` bytes. Rejects with the system's error. */
export function readStart(path: string, bytesMax: number): Promise<Buffer> {
  return buffer(createReadStream(path, { end: bytesMax - 1 }));
}

/** Rejects with the system's error, or with one that states the limit or the line that is not text. The caller names the file. */
export async function readSmallFile(path: string): Promise<string> {
  return decodeText(await readAll(path));
}

/** Like `readSmallFile`, but the text around the PEM blocks may have any encoding, because parsers skip it. */
export async function readPemFile(path: string): Promise<string> {
  return decodeLeniently(await readAll(path));
}

async function readAll(path: string): Promise<Buffer> {
  const bytes = await readStart(path, SMALL_FILE_BYTES_MAX + 1);
  if (bytes.length > SMALL_FILE_BYTES_MAX) throw new Error(`it is larger than ${printBytes(SMALL_FILE_BYTES_MAX)}`);
  return bytes;
}
