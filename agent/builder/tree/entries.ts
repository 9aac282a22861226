// Adds the entries of an archive or a client's directory to a draft, as if unpacking them in a chroot.

import { invalid } from "../../../proto/base/errors.ts";
import { type TarEntry, blocking } from "../../../native/index.ts";
import type { IgnoreMatcher } from "../../../proto/parse/dockerignore.ts";
import type { Content } from "./content.ts";
import type { Draft } from "./draft.ts";
import {
  type FileMetadata,
  type Directory,
  type Node,
  type Owner,
  ROOT_OWNER,
  childOf,
  portableXattrs,
  resolve,
} from "./node.ts";

const PATH_BYTES_MAX = 4_095;

export type Entry = Omit<TarEntry, "offset" | "dataOffset" | "sparse" | "sizeBytes">;

export interface Target {
  readonly draft: Draft;
  readonly into: Directory;
  /** Overrides the owner of the entries. */
  readonly owner: Owner | undefined;
  /** Metadata for directories that have no entry of their own. */
  readonly implied: FileMetadata;
  /** If true, names containing ".." are rejected. Otherwise ".." stops at `into`. */
  readonly isStrict: boolean;
  readonly excluded?: IgnoreMatcher;
}

export function contextTarget(draft: Draft): Target {
  return { draft, into: draft.root, owner: ROOT_OWNER, implied: draft.root, isStrict: true };
}

/** `content` is used only for regular files. */
export function putEntry(target: Target, entry: Entry, content: Content): void {
  const { draft, implied, into, isStrict, owner } = target;
  const { kind, linkPath, mode, path } = entry;
  if (Math.max(path.length, linkPath.length) > PATH_BYTES_MAX) throw invalidEntry(entry, "has a name that is too long");
  if (path.includes("\0") || linkPath.includes("\0")) throw invalidEntry(entry, "contains a NUL character");
  if (isStrict && /(?:^|\/)\.\.(?:\/|$)/.test(path)) throw invalidEntry(entry, "is outside the build context");
  if (kind === "symlink" && linkPath === "") throw invalidEntry(entry, "is a symlink with an empty target");
  draft.spend(path.length + linkPath.length);
  const parts = blocking.cleanPath(path);
  if (target.excluded?.ignores(blocking.toText(parts.join("/"))) === true) return;
  const name = parts.pop();
  if (name === undefined) {
    if (kind === "directory") return;
    throw invalidEntry(entry, "would replace the destination directory");
  }
  const directory = draft.directoryAt(parts, implied, into);
  const { gid, uid } = owner ?? entry;
  const metadata = {
    mode,
    uid,
    gid,
    mtimeS: Number(entry.mtimeNs / 1_000_000_000n),
    xattrs: portableXattrs(entry.xattrs),
  };
  if (kind === "directory") draft.putDirectory(directory, name, metadata);
  else if (kind === "file") draft.put(directory, name, { kind, content, inode: content, ...metadata });
  else if (kind === "hardlink") draft.put(directory, name, linked(into, entry));
  else if (kind === "symlink") draft.put(directory, name, { kind, target: linkPath, ...metadata, mode: 0o777 });
  else draft.put(directory, name, { kind, major: entry.deviceMajor, minor: entry.deviceMinor, ...metadata });
}

function linked(root: Directory, entry: Entry): Node {
  const parts = blocking.cleanPath(entry.linkPath);
  const name = parts.pop();
  const above = resolve(root, parts).node;
  const node = name !== undefined && above?.kind === "directory" ? childOf(above, name) : undefined;
  if (node !== undefined && node.kind !== "directory") return node;
  throw invalidEntry(entry, `is a hard link to ${blocking.quoteName(entry.linkPath)}, which is not an earlier file`);
}

function invalidEntry({ path }: Entry, why: string): Error {
  return invalid(`the entry ${blocking.quoteName(path)} ${why}`);
}
