// Tests every archive compression format, in chunks of any size, with both intact and corrupt data.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { decompress } from "../../../../native/tar/compression.ts";
import { decompressExternally } from "../../../../native/tar/external-decompressor.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";

const NOISE = Buffer.from(Array.from({ length: 5_000 }, (_, index) => (index * index * 31) % 251));
const PARTS = [Buffer.from("first"), Buffer.alloc(0), NOISE, Buffer.alloc(300_000, "x"), Buffer.from("last")];
const WHOLE = Buffer.concat(PARTS);

async function* pieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield await Promise.resolve(bytes.subarray(at, at + size));
}

async function all(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of source) chunks.push(chunk);
  return Buffer.concat(chunks);
}

function plain(bytes: Uint8Array, size = 65_536): Promise<Buffer> {
  return all(decompress(pieces(bytes, size)));
}

/** A zstd skippable frame: a magic number from 0x184D2A50 to 0x184D2A5F, a length, and arbitrary content. */
function skippable(last: number, content: Buffer): Buffer {
  const head = Buffer.from([0x50 + last, 0x2a, 0x4d, 0x18, 0, 0, 0, 0]);
  head.writeUInt32LE(content.length, 4);
  return Buffer.concat([head, content]);
}

const CHUNKED = Buffer.concat([
  skippable(0, Buffer.from("what is where")),
  ...PARTS.flatMap((part) => [zstdCompressSync(part), skippable(14, Buffer.alloc(0))]),
]);

test("reads multi-member gzip and multi-frame zstd to the end", async () => {
  const members = Buffer.concat(PARTS.map((part) => gzipSync(part)));
  for (const bytes of [WHOLE, members, CHUNKED, zstdCompressSync(WHOLE)])
    for (const size of [1_000_000, 4_097, 7]) assert.ok((await plain(bytes, size)).equals(WHOLE), `pieces of ${size}`);
});

async function isDamaged(bytes: Uint8Array, what: string): Promise<void> {
  await assert.rejects(plain(bytes), (error) => {
    assert.ok(isSwarmError(error, "InvalidArgument"), `${what}: ${String(error)}`);
    assert.match(error.message, /corrupt or truncated \w+ data/);
    return true;
  });
}

test("rejects zstd data that ends inside a frame or has trailing garbage", async () => {
  const second = zstdCompressSync(Buffer.from("second"));
  const two = Buffer.concat([zstdCompressSync(NOISE), second]);
  for (let cut = 1; cut < second.length; cut++)
    await isDamaged(two.subarray(0, two.length - cut), `${cut} bytes cut off`);
  await isDamaged(Buffer.concat([two, Buffer.from("more")]), "something else behind");
});

for (const program of ["xz", "bzip2"] as const) {
  const packed = spawnSync(program, ["-c"], { input: WHOLE }).stdout as Buffer | null;
  const skip = packed === null ? `${program} is not installed` : false;
  test(`${program} is decompressed by the host's program`, { skip }, async () => {
    assert.ok(packed !== null);
    for (const size of [1_000_000, 97]) assert.ok((await plain(packed, size)).equals(WHOLE));
    await isDamaged(packed.subarray(0, packed.length - 30), program);
  });

  test(`if ${program} is missing, the error names its package`, async () => {
    await assert.rejects(
      all(decompressExternally(pieces(WHOLE, 1_000), program, "/nowhere")),
      (error) =>
        isSwarmError(error, "FailedPrecondition") && /install the package (?:xz-utils|bzip2),/.test(error.message),
    );
  });
}

test("passes through errors from the source", async () => {
  const lost = new Error("the other end is gone");
  async function* breaking(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
    yield* pieces(bytes, 100);
    throw lost;
  }
  for (const bytes of [gzipSync(WHOLE), CHUNKED, Buffer.from("fd377a585a0000", "hex"), WHOLE])
    await assert.rejects(all(decompress(breaking(bytes.subarray(0, 400)))), lost);
});
