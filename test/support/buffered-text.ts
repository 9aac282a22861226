// Reads what a test's stream of buffers holds. A single read() returns only the first chunk.

import type { Readable } from "node:stream";

export function bufferedText(stream: Readable): string {
  const chunks: Buffer[] = [];
  for (let chunk: unknown = stream.read(); Buffer.isBuffer(chunk); chunk = stream.read()) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}
