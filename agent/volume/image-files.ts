// Lists the files that an image put into a volume, and stores such a list beside the volume's data.

import { createHash } from "node:crypto";
import type { BigIntStats } from "node:fs";
import { lstat, open, readlink } from "node:fs/promises";
import { join } from "node:path";
import { xattrsAt } from "../../native/index.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { exhausted } from "../../proto/base/errors.ts";
import { readJsonFile } from "../../proto/base/json-file.ts";
import { countContents } from "./backup/contents.ts";
import type { VolumeRecord } from "./record.ts";
import { DIRECTORY, type Entry, type FileList } from "../../proto/model/volume/file-list.ts";

/** The digest of the files, and the IDs of the current image and of those before it, separated by spaces. */
export const ORIGIN_LABEL = "tsswarm.anonymous.origin";
const ENTRIES_MAX = 500_000;
const O_PATH = 0o10000000;

export function pathIn(root: string, name: string): Buffer {
  return Buffer.concat([Buffer.from(root), Buffer.from(name, "latin1")]);
}

export async function listFiles(root: string, signal: AbortSignal): Promise<FileList> {
  const files = new Map([["/", await entryOf(Buffer.from(root), await lstat(root, { bigint: true }), signal)]]);
  await countContents(root, signal, async (path, stat) => {
    if (files.size >= ENTRIES_MAX) throw exhausted(`the image has more than ${ENTRIES_MAX} files in a volume`);
    files.set(path.toString("latin1", Buffer.byteLength(root)), await entryOf(path, stat, signal));
  });
  return files;
}

/** Its hash also covers the extended attributes. */
export async function entryOf(path: Buffer, stat: BigIntStats, signal: AbortSignal): Promise<Entry> {
  const access = { mode: Number(stat.mode) & 0o7777, uid: Number(stat.uid), gid: Number(stat.gid) };
  if (stat.isDirectory()) return { ...access, content: DIRECTORY };
  const hash = createHash("sha256").update(`${stat.mode >> 12n} ${stat.rdev}\0`);
  for (const [name, value] of xattrsAt(path.toString("latin1"))) hash.update(`${name}\0${value.toString("hex")}\0`);
  hash.update("\0");
  if (stat.isSymbolicLink()) hash.update(await readlink(path, "buffer"));
  if (stat.isFile()) {
    // A running task may have replaced the file since, and opening a device can have effects.
    await using found = await open(path, O_PATH);
    const now = await found.stat({ bigint: true });
    if (!now.isFile() || now.dev !== stat.dev || now.ino !== stat.ino) return { ...access, content: "replaced" };
    await using file = await open(`/proc/self/fd/${found.fd}`);
    const chunks: AsyncIterable<Uint8Array> = file.createReadStream({ autoClose: false });
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      hash.update(chunk);
    }
  }
  return { ...access, content: hash.digest("base64url") };
}

/** It leaves out the directory itself, so all empty ones are equal. */
export function digestOf(files: FileList): string {
  const hash = createHash("sha256");
  for (const name of [...files.keys()].sort()) if (name !== "/") hash.update(JSON.stringify([name, files.get(name)]));
  return hash.digest("hex");
}

/** Both are empty if no origin is recorded. */
export function originIn({ labels }: VolumeRecord): { readonly digest: string; readonly images: readonly string[] } {
  const [digest = "", ...images] = labels[ORIGIN_LABEL]?.split(" ") ?? [];
  return { digest, images };
}

/** Where a volume's directory stores the list with this digest. */
export function listPath({ digest, path }: Readonly<Record<"digest" | "path", string>>): string {
  return join(path, `image-files.${digest.replaceAll(/\W/g, "").slice(0, 64)}.json`);
}

export function writeList(path: string, files: FileList): Promise<void> {
  return writeAtomic(listPath({ path, digest: digestOf(files) }), JSON.stringify([...files]), { sync: true });
}

export function readList(at: Readonly<Record<"digest" | "path", string>>): Promise<FileList | undefined> {
  return readJsonFile(listPath(at), { decode: (stored: readonly [string, Entry][]) => new Map(stored) });
}
