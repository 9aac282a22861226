// Reads an image's files as another host would get them: from the layer tars, not from the directories that this node
// mounts.

import { hash } from "node:crypto";
import { posix } from "node:path";
import type { ImageStore } from "../../../agent/index.ts";
import { type TarEntry, TarReader } from "../../../native/index.ts";
import { NEVER } from "../../container/support/engine.ts";

export interface ImageFile extends TarEntry {
  content: Buffer;
}

/** By absolute path. Hard links are one object. */
export type ImageFiles = ReadonlyMap<string, ImageFile>;

const LETTERS = { file: "f", directory: "d", symlink: "l", fifo: "p", character: "c", block: "b", hardlink: "?" };

/** The image's layers must be uncompressed. */
export async function filesOf(images: ImageStore, ref: string): Promise<ImageFiles> {
  const files = new Map<string, ImageFile>();
  const empty = (path: string): void => {
    if (files.get(path)?.kind !== "directory") return;
    for (const other of files.keys()) if (other.startsWith(`${path}/`)) files.delete(other);
  };
  for (const digest of (await images.inspect(ref)).layers) {
    for (const entry of await entriesOf(images.blob(digest, { from: 0 }, NEVER))) {
      const path = absolute(entry.path);
      const hidden = path.replace(/\/\.wh\.([^/]+)$/, "/$1");
      if (path.endsWith("/.wh..wh..opq")) empty(posix.dirname(path));
      if (entry.kind !== "directory") empty(hidden);
      if (hidden !== path) files.delete(hidden);
      else if (path !== "/")
        files.set(path, (entry.kind === "hardlink" ? files.get(absolute(entry.linkPath)) : undefined) ?? entry);
    }
  }
  return files;
}

export async function entriesOf(tar: AsyncIterable<Uint8Array>): Promise<readonly ImageFile[]> {
  const entries: ImageFile[] = [];
  const data: Buffer[] = [];
  const reader = new TarReader({
    entry: (entry) => void entries.push({ ...entry, content: Buffer.alloc(0) }),
    data: (bytes) => void data.push(Buffer.from(bytes)),
    end: () => void Object.assign(entries.at(-1) ?? {}, { content: Buffer.concat(data.splice(0)) }),
  });
  for await (const piece of tar) reader.push(piece);
  reader.finish();
  return entries;
}

/** Lines as in files.txt of the conformance cases, by path. */
export function listing(files: ImageFiles): ReadonlyMap<string, string> {
  const names = Map.groupBy([...files.keys()].sort(), (path) => files.get(path));
  return new Map(
    [...files].map(([path, file]) => {
      const [first, second] = names.get(file) ?? [];
      const mode = file.kind === "symlink" ? "777" : file.mode.toString(8).padStart(3, "0");
      const links = second === undefined ? [] : [`hard-link-group=${first}`];
      const xattrs = [...file.xattrs].map(([name, value]) => `${name}=${Buffer.from(value).toString("hex")}`).sort();
      return [
        path,
        [LETTERS[file.kind], mode, `${file.uid}:${file.gid}`, contentOf(file), path, ...links, ...xattrs]
          .join("\t")
          .replaceAll("\\", String.raw`\x5c`),
      ];
    }),
  );
}

/** Size and content of a file in such a line. */
export function textColumns(content: string | Buffer): string {
  return `${content.length}\t${hash("sha256", content).slice(0, 16)}`;
}

function contentOf({ content, deviceMajor, deviceMinor, kind, linkPath }: ImageFile): string {
  if (kind === "file") return textColumns(content);
  if (kind === "symlink") return `-\t->${linkPath}`;
  return kind === "character" || kind === "block" ? `-\t${deviceMajor},${deviceMinor}` : "-\t-";
}

function absolute(bytes: string): string {
  return posix.resolve("/", Buffer.from(bytes, "latin1").toString());
}
