// Detects a stream's compression and decompresses it: gzip and zstd in process, xz and bzip2 with the host's binaries.

import { pipeline, Readable } from "node:stream";
import { createGunzip, createGzip, createZstdDecompress } from "node:zlib";
import { causedBy, errnoOf } from "../../proto/base/errors.ts";
import { decompressExternally, type ExternalCompression } from "./external-decompressor.ts";
import { zstdFrames } from "./zstd-frames.ts";

export type Compression = "none" | "gzip" | "zstd" | ExternalCompression;

/** The number of bytes needed to detect the compression. */
const HEAD_BYTES = 6;
/** Larger buffers are returned to the system one at a time, which costs more than processing them. */
export const CHUNK_BYTES: number = 64 * 1024;

const MAGIC: readonly (readonly [RegExp, Compression])[] = [
  [/^1f8b/, "gzip"],
  // A regular or a skippable frame.
  [/^(?:28b52ffd|5.2a4d18)/, "zstd"],
  [/^425a68/, "bzip2"],
  [/^fd377a585a00/, "xz"],
];

export function detectCompression(head: Uint8Array): Compression {
  const hex = Buffer.from(head).toString("hex");
  return MAGIC.find(([magic]) => magic.test(hex))?.[1] ?? "none";
}

/**
 * Decompresses `source` off the caller's thread, or passes it through if it is not compressed. Throws InvalidArgument
 * for corrupt data. Errors from the source propagate unchanged.
 */
export async function* decompress(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const iterator = source[Symbol.asyncIterator]();
  try {
    let head = Buffer.alloc(0);
    while (head.length < HEAD_BYTES) {
      const next = await iterator.next();
      if (next.done === true) break;
      head = Buffer.concat([head, next.value]);
    }
    const compression = detectCompression(head);
    const whole = joined(head, iterator);
    switch (compression) {
      case "none":
        yield* whole;
        return;
      case "gzip":
        yield* decompressWithZlib(whole, compression);
        return;
      case "zstd":
        yield* decompressWithZlib(zstdFrames(whole), compression);
        return;
      case "bzip2":
      case "xz":
        yield* decompressExternally(whole, compression);
    }
  } finally {
    await iterator.return?.();
  }
}

/** The output is deterministic. Level 5 takes half the time of the default level 6 and is about 1% larger. */
export async function* gzip(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const compressor = createGzip({ level: 5, chunkSize: CHUNK_BYTES });
  // A source error also destroys the compressor, so the loop below sees it.
  pipeline(Readable.from(source), compressor, () => undefined);
  try {
    for await (const chunk of compressor) yield chunk as Buffer;
  } finally {
    compressor.destroy();
  }
}

async function* joined(head: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  if (head.length > 0) yield head;
  for (;;) {
    const next = await rest.next();
    if (next.done === true) return;
    yield next.value;
  }
}

async function* decompressWithZlib(
  source: AsyncIterable<Uint8Array>,
  compression: "gzip" | "zstd",
): AsyncGenerator<Uint8Array> {
  const options = { chunkSize: CHUNK_BYTES };
  const decompressor = compression === "gzip" ? createGunzip(options) : createZstdDecompress(options);
  // A source error also destroys the decompressor, so the loop below sees errors from both.
  pipeline(Readable.from(source), decompressor, () => undefined);
  try {
    for await (const chunk of decompressor) yield chunk as Buffer;
  } catch (error) {
    const code = errnoOf(error) ?? "";
    if (!/^(Z_|ZSTD_)/.test(code)) throw error;
    throw causedBy(error, "InvalidArgument", `corrupt or truncated ${compression} data in archive`);
  } finally {
    decompressor.destroy();
  }
}
