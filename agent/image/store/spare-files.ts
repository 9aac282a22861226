// Replaces a JSON file when the disk has no free blocks or inodes, so that images can still be removed. A spare file of
// at least the same size sits next to it. The new content overwrites the spare in place and the two swap names, so no
// space is ever released that another process could take.

import { createHash } from "node:crypto";
import { constants, existsSync } from "node:fs";
import { open, rename, stat, statfs, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { fileSystemOf } from "../../../native/index.ts";
import { type DurableFile, syncDirectory } from "../../../proto/base/durable.ts";

const BLOCK_BYTES = 4_096;
const RESERVE_BYTES = 4 * 1024 ** 2;

const spareOf = (path: string): string => `${path}.spare`;
/** The file's name between the renames of a swap. */
const formerOf = (path: string): string => `${path}.former`;

/** Grows the spare to the size of the file. */
export async function keepSpare(path: string): Promise<void> {
  if (!existsSync(path)) return;
  const wanted = Math.ceil((await stat(path)).size / BLOCK_BYTES) * BLOCK_BYTES;
  await using spare = await open(spareOf(path), "a", 0o600);
  const { size } = await spare.stat();
  if (size < wanted) await spare.appendFile(Buffer.alloc(wanted - size, " "));
}

/** btrfs needs free space even to overwrite or rename a file, so there a reserve is deleted first. */
export async function keepReserve(path: string): Promise<void> {
  if (existsSync(path) || (await fileSystemOf(dirname(path))) !== "btrfs") return;
  const { bavail, bsize } = await statfs(dirname(path));
  if (bavail * bsize < 2 * RESERVE_BYTES) return;
  // The file system cannot compress the output of a hash.
  await writeFile(path, createHash("shake256", { outputLength: RESERVE_BYTES }).digest(), { mode: 0o600 });
}

/** Like `writeAllDurably`, for files that do not grow. */
export async function writeOverSpares(files: readonly DurableFile[]): Promise<void> {
  for (const { bytes, path } of files) {
    await using spare = await open(spareOf(path), constants.O_WRONLY | constants.O_CREAT, 0o600);
    // Trailing spaces are valid in JSON and keep the blocks allocated.
    const padded = Buffer.alloc(Math.max(bytes.length, (await spare.stat()).size), " ");
    padded.set(bytes);
    await spare.writeFile(padded);
    await spare.sync();
  }
  for (const { path } of files) {
    try {
      if (existsSync(path)) await rename(path, formerOf(path));
      await rename(spareOf(path), path);
    } finally {
      await finishSwap(path);
    }
    await syncDirectory(dirname(path));
  }
}

/** Rolls back or completes an interrupted swap. Call it before reading the file. */
export async function finishSwap(path: string): Promise<void> {
  if (existsSync(formerOf(path))) await rename(formerOf(path), existsSync(path) ? spareOf(path) : path);
}
