// Lists the requested, non-ignored entries of a build context, each directory before its contents. Symlinks are not
// followed.

import * as fs from "node:fs";
import { diskErrorCode } from "../../../../proto/base/disk.ts";
import { errorText, invalid } from "../../../../proto/base/errors.ts";
import { goMode } from "../../../../proto/buildkit/file-mode.ts";
import type { OfferedEntry } from "../../../../proto/buildkit/send-directory.ts";
import { type IgnoreMatcher, compileIgnore } from "../../../../proto/parse/dockerignore.ts";
import { linuxMode, linuxPath } from "../../../client/host-files.ts";
import { type PathSelection, selectPaths } from "./selection.ts";

export type DirectoryLister = (
  selection: Readonly<Record<"paths" | "excludes", readonly string[]>>,
) => Iterable<OfferedEntry>;

const PIECE_BYTES = 256 * 1024;

interface Walk {
  readonly root: string;
  readonly ignore: IgnoreMatcher;
  /** The first path seen for each hard-linked file. */
  readonly linked: Map<string, string>;
  /** Ignored parent directories. They are listed once an exception includes something inside them. */
  readonly pending: OfferedEntry[];
}

export function directoryLister(root: string): DirectoryLister {
  return ({ paths, excludes }) => {
    const ignore = compileIgnore(excludes);
    return below({ root, ignore, linked: new Map(), pending: [] }, "", selectPaths(root, paths, ignore));
  };
}

function* below(walk: Walk, prefix: string, wanted: PathSelection): Generator<OfferedEntry> {
  const { root, ignore, pending } = walk;
  for (const name of (wanted.isWhole ? namesIn(walk, prefix) : [...wanted.inside.keys()]).sort()) {
    const path = prefix + name;
    const isIgnored = ignore.ignores(path);
    if (isIgnored && ignore.skipsDir(path)) continue;
    const stat = fs.lstatSync(`${root}/${path}`, { bigint: true, throwIfNoEntry: false });
    if (stat === undefined && !isIgnored && name.includes("\uFFFD")) throw unreadable(path, "its name is not UTF-8");
    if (stat === undefined || stat.isSocket() || (isIgnored && !stat.isDirectory())) continue;
    pending.push(entryOf(walk, path, stat));
    if (!isIgnored) yield* pending.splice(0);
    if (stat.isDirectory())
      yield* below(walk, `${path}/`, wanted.isWhole ? wanted : (wanted.inside.get(name) ?? wanted));
    pending.pop();
  }
}

function namesIn({ root, ignore }: Walk, prefix: string): string[] {
  try {
    return fs.readdirSync(`${root}/${prefix}`);
  } catch (error) {
    if (diskErrorCode(error) === "ENOENT" || ignore.ignores(prefix.slice(0, -1))) return [];
    throw unreadable(prefix, error);
  }
}

function entryOf({ root, linked }: Walk, path: string, found: fs.BigIntStats): OfferedEntry {
  const file = `${root}/${path}`;
  let linkPath = found.isSymbolicLink() ? linuxPath(fs.readlinkSync(file)) : "";
  if (found.isFile() && found.nlink > 1n) {
    const inode = `${found.dev}:${found.ino}`;
    linkPath = linked.get(inode) ?? "";
    if (linkPath === "") linked.set(inode, path);
  }
  const sizeBytes = found.isFile() ? Number(found.size) : 0;
  const stat = {
    path,
    mode: goMode(linuxMode(Number(found.mode))),
    sizeBytes,
    mtimeNs: String(found.mtimeNs),
    linkPath,
    xattrs: {},
  };
  return { stat, read: () => contentOf(file, sizeBytes) };
}

/** Reads only the listed size, even if the file has grown since. */
function* contentOf(file: string, sizeBytes: number): Generator<Uint8Array> {
  let descriptor: number | undefined;
  try {
    descriptor = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
    for (let left = sizeBytes; left > 0;) {
      const piece = Buffer.allocUnsafe(Math.min(left, PIECE_BYTES));
      const length = fs.readSync(descriptor, piece);
      if (length === 0) throw invalid("the file was truncated during the build");
      left -= length;
      yield piece.subarray(0, length);
    }
  } catch (error) {
    throw unreadable(file, error);
  } finally {
    if (descriptor !== undefined) fs.closeSync(descriptor);
  }
}

function unreadable(path: string, why: unknown): Error {
  return invalid(`cannot send ${JSON.stringify(path)}: ${errorText(why)}; exclude it in .dockerignore`);
}
