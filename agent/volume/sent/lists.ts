// The list of the files that were last sent to a directory's volume. It is stored beside the data, and a label has its
// digest, so that a list is never taken for that of other data.

import { join } from "node:path";
import { readFile } from "node:fs/promises";
import { exhausted, invalid } from "../../../proto/base/errors.ts";
import { FILES_ENTRIES_MAX, FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import { LIST_LABEL } from "../../../proto/model/volume/directory.ts";
import { type Entry, type FileList, isListName } from "../../../proto/model/volume/file-list.ts";
import { LIST_BYTES_MAX, LIST_ENTRY, type SeedList, areEntries, unpackJson } from "../../../proto/rpc/sent-files.ts";
import { digestOf, readList, writeList } from "../image-files.ts";
import type { StoredVolume } from "../types.ts";
import { atName, entryAt, statAt, walk } from "./tree.ts";

/** Returns undefined if the volume began empty, if 0.4.0 filled it, or if a transfer left the list behind. */
export async function sentFiles({ path, record }: StoredVolume): Promise<FileList | undefined> {
  const digest = record.labels[LIST_LABEL];
  return digest === undefined ? undefined : readList({ path, digest });
}

/** Returns the label that makes it the volume's list. */
export async function storeList(path: string, files: FileList): Promise<Readonly<Record<string, string>>> {
  await writeList(path, files);
  return { [LIST_LABEL]: digestOf(files) };
}

/** The seed that first fills a volume has no list, so its files are read. */
export async function listOfSeed(layer: string, signal: AbortSignal): Promise<SeedList> {
  const path = join(layer, LIST_ENTRY);
  const stat = await statAt(Buffer.from(path));
  if (stat === undefined) return { files: [...(await listLayer(layer, signal))], replaced: [], isPartial: false };
  if (!stat.isFile() || stat.size > LIST_BYTES_MAX) throw invalid("the project files have an invalid list");
  const isValid = ({ compared = [], files, replaced }: SeedList): boolean =>
    Array.isArray(compared) &&
    areEntries(files) &&
    files.some(([name]) => name === "/") &&
    replaced.every(([name]) => isListName(name));
  return unpackJson(await readFile(path), isValid);
}

async function listLayer(layer: string, signal: AbortSignal): Promise<FileList> {
  const files = new Map<string, Entry>();
  const add = async (path: Buffer, name: string): Promise<void> => {
    if (files.size > 2 * FILES_ENTRIES_MAX) throw exhausted("the project files have too many entries");
    const entry = await entryAt(path, signal);
    if (entry !== undefined) files.set(name, entry);
  };
  await atName({ root: layer, name: `/${FILES_ENTRY}` }, async (root) => {
    await add(root, "/");
    await walk(root, add);
  });
  return files;
}
