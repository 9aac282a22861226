// Takes the list of an image's files (image-files.ts) along when a volume is moved or backed up, because the first task
// on the copy may already have another image.

import { posix } from "node:path";
import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { type Entry, type ImageFiles, originIn, readList, writeList } from "./image-files.ts";
import type { StoredVolume } from "./types.ts";

/** Enough for the most files that a list can have. */
export const LIST_BYTES_MAX: number = 128 * 1024 ** 2;

/** Returns undefined if the volume has no list. */
export async function packList({ path, record }: StoredVolume): Promise<string | undefined> {
  const { digest } = originIn(record);
  const files = digest === "" ? undefined : await readList({ path, digest });
  return files && (await promisify(gzip)(JSON.stringify([...files]), { level: 1 })).toString("base64");
}

/** The text is untrusted. An invalid list is left out, because the data is usable without it. */
export async function unpackList(packed: string, { path }: Pick<StoredVolume, "path">): Promise<void> {
  const files = await parsed(packed).catch(() => undefined);
  if (files !== undefined) await writeList(path, files);
}

async function parsed(packed: string): Promise<ImageFiles | undefined> {
  const text = await promisify(gunzip)(Buffer.from(packed, "base64"), { maxOutputLength: LIST_BYTES_MAX });
  const files = new Map(JSON.parse(text.toString()) as readonly [string, Entry][]);
  return files.entries().every(([name, { content }]) => isInside(name) && typeof content === "string")
    ? files
    : undefined;
}

/** A merge removes files by these names, which it encodes as latin1. */
function isInside(name: string): boolean {
  return name.length <= 4_096 && !/[\0\u0100-\uFFFF]/.test(name) && posix.resolve("/", name) === name;
}
