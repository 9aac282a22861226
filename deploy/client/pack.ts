// Packs a host file or directory as a tar stream. Symlinks are not followed. Names are byte strings, so that any
// encoding is preserved.

import { type Stats, createReadStream } from "node:fs";
import { lstat, readdir, readlink } from "node:fs/promises";
import { causedBy } from "../../proto/base/errors.ts";
import { TAR_END, memberHeader } from "../../proto/base/tar-blocks.ts";
import { linuxMode, linuxPath } from "./host-files.ts";

const BLOCK = 512;

interface Member {
  readonly path: string;
  /** The name in the archive. If empty, only the directory's contents are packed. */
  readonly name: string;
}

export function byteString(text: string): string {
  return Buffer.from(text).toString("latin1");
}

export async function* pack({ path, name }: Member): AsyncGenerator<Uint8Array> {
  try {
    yield* blocksOf({ path: byteString(path), name: byteString(name) }, new Map());
  } catch (error) {
    throw causedBy(error, "FailedPrecondition", `cannot copy ${path}`);
  }
  yield TAR_END;
}

/** `linked` holds the first name of each hard-linked file. Sockets and devices are skipped. */
async function* blocksOf({ path, name }: Member, linked: Map<string, string>): AsyncGenerator<Uint8Array> {
  const file = Buffer.from(path, "latin1");
  const found = await lstat(file);
  const { uid, gid } = found;
  const header = {
    path: name,
    size: 0,
    mode: linuxMode(found.mode) & 0o7777,
    uid,
    gid,
    mtimeS: Math.floor(found.mtimeMs / 1_000),
  };
  // Inode numbers on Windows and some file systems do not fit a number.
  const inode = found.nlink > 1 ? `${found.dev}:${(await lstat(file, { bigint: true })).ino}` : "";
  const first = linked.get(inode);
  if (found.isDirectory()) {
    const prefix = name === "" ? "" : `${name}/`;
    if (name !== "") yield memberHeader({ ...header, path: prefix, type: "5" });
    for (const child of await readdir(file, "latin1"))
      yield* blocksOf({ path: `${path}/${child}`, name: prefix + child }, linked);
  } else if (found.isSymbolicLink()) {
    yield memberHeader({ ...header, type: "2", linkPath: linuxPath(await readlink(file, "latin1")) });
  } else if (found.isFIFO()) {
    yield memberHeader({ ...header, type: "6" });
  } else if (first !== undefined) {
    yield memberHeader({ ...header, type: "1", linkPath: first });
  } else if (found.isFile()) {
    if (found.nlink > 1) linked.set(inode, name);
    yield memberHeader({ ...header, size: found.size });
    if (found.size > 0) yield* contentOf(file, found);
  }
}

async function* contentOf(file: Buffer, { size }: Stats): AsyncGenerator<Uint8Array> {
  const content = createReadStream(file, { end: size - 1 });
  yield* content as AsyncIterable<Buffer>;
  if (content.bytesRead < size) throw new Error(`${file.toString()} was truncated while being read`);
  yield Buffer.alloc((BLOCK - (size % BLOCK)) % BLOCK);
}
