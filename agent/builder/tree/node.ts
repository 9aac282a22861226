// File trees as COPY sees them: in-memory entries on top of layer directories, merged as overlayfs would. Symlinks are
// resolved here, never by the kernel, so they cannot escape. Names are byte strings. Blocking: runs in a Worker.

import { type BigIntStats, constants, lstatSync, readdirSync, readlinkSync } from "node:fs";
import { invalid } from "../../../proto/base/errors.ts";
import { type TarEntry, blocking, deviceNumbers } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { type Content, contentAt } from "./content.ts";
import { throwIfStopped } from "./stop.ts";

const LINKS_MAX = 40;
/** Limit on the components of one path, including those of the symlinks it follows. */
const NAMES_MAX = 1_000;
const DEPTH_MAX = 500;

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export interface FileMetadata extends Owner {
  readonly mode: number;
  readonly mtimeS: number;
  readonly xattrs?: readonly (readonly [string, Uint8Array])[] | undefined;
}

export interface Directory extends FileMetadata {
  readonly kind: "directory";
  /** These shadow the entries in `below`. */
  readonly children: Map<string, Node>;
  /** Host directories, topmost first. */
  readonly below: readonly string[];
  /** The directory was not selected itself, but contains something that was. */
  readonly isOnlyParent?: boolean;
}

export interface File extends FileMetadata {
  readonly kind: "file";
  readonly content: Content;
  /** The same for all hard links to a file. */
  readonly inode: unknown;
}

export type Node =
  | Directory
  | File
  | (FileMetadata & { readonly kind: "symlink"; readonly target: string })
  | (FileMetadata & { readonly kind: "character" | "block" | "fifo"; readonly major: number; readonly minor: number });

export const ROOT_OWNER: Owner = { uid: 0, gid: 0 };

const KINDS: ReadonlyMap<number, Exclude<TarEntry["kind"], "hardlink">> = new Map([
  [constants.S_IFDIR, "directory"],
  [constants.S_IFREG, "file"],
  [constants.S_IFLNK, "symlink"],
  [constants.S_IFCHR, "character"],
  [constants.S_IFBLK, "block"],
  [constants.S_IFIFO, "fifo"],
] as const);

/** Returns undefined for sockets. */
export function kindOf(mode: number): Node["kind"] | undefined {
  return KINDS.get(mode & constants.S_IFMT);
}

export function newDirectory(
  { gid, mode, mtimeS, uid, xattrs }: FileMetadata,
  below: readonly string[] = [],
): Directory {
  return { kind: "directory", gid, mode, mtimeS, uid, xattrs, children: new Map(), below };
}

export function rootOf(layers: readonly string[]): Directory {
  return newDirectory({ ...ROOT_OWNER, mode: 0o755, mtimeS: 0 }, layers.map(blocking.toBytes));
}

/** Drops the attributes that are meaningful only on the source file system. */
export function portableXattrs(all: Iterable<readonly [string, Uint8Array]>): FileMetadata["xattrs"] {
  const kept = [...all].filter(([name]) => /^(?:user|trusted|system|security)\.(?!overlay\.|selinux$)/.test(name));
  if (kept.length === 0) return undefined;
  return kept.sort(([one], [other]) => (one < other ? -1 : 1)).map(([name, value]) => [name, new Uint8Array(value)]);
}

export function childOf(directory: Directory, name: string): Node | undefined {
  throwIfStopped();
  const own = directory.children.get(name);
  if (own !== undefined) return own;
  for (const [index, above] of directory.below.entries()) {
    const path = `${above}/${name}`;
    const stat = lstatSync(Buffer.from(path, "latin1"), { bigint: true, throwIfNoEntry: false });
    if (stat !== undefined)
      return nodeAt(path, stat, () => blocking.lookUpInLayers(directory.below.slice(index), name));
  }
  return undefined;
}

function nodeAt(path: string, stat: BigIntStats, merged: () => readonly string[] | undefined): Node | undefined {
  const kind = kindOf(Number(stat.mode));
  if (kind === undefined || blocking.isWhiteoutStat(stat)) return undefined;
  const metadata = {
    mode: Number(stat.mode) & 0o7777,
    uid: Number(stat.uid),
    gid: Number(stat.gid),
    mtimeS: Number(stat.mtimeMs / 1000n),
    xattrs: portableXattrs(blocking.xattrsAt(path)),
  };
  if (kind === "directory") return newDirectory(metadata, merged());
  if (kind === "file") return { kind, content: contentAt(path, stat), inode: stat.ino, ...metadata };
  if (kind === "symlink") return { kind, target: readlinkSync(Buffer.from(path, "latin1"), "latin1"), ...metadata };
  return { kind, ...deviceNumbers(stat.rdev), ...metadata };
}

/** Sorted by name. */
export function* childrenOf(directory: Directory): Generator<readonly [string, Node]> {
  const lower = directory.below.flatMap((path) => readdirSync(Buffer.from(path, "latin1"), "latin1"));
  for (const name of [...new Set([...directory.children.keys(), ...lower])].sort()) {
    const node = childOf(directory, name);
    if (node !== undefined) yield [name, node];
  }
}

/** Resolves symlinks as in a chroot. Returns the real path and the node at it. */
export function resolve(
  root: Directory,
  path: readonly string[],
): { readonly parts: readonly string[]; readonly node: Node | undefined } {
  const trail: { readonly name: string; readonly node: Node | undefined }[] = [{ name: "", node: root }];
  const last = (): Node | undefined => defined(trail.at(-1), "the root").node;
  const left = path.toReversed();
  checkDepth(path.length);
  for (let links = 0, names = 0, name = left.pop(); name !== undefined; name = left.pop()) {
    if (++names > NAMES_MAX || links > LINKS_MAX) throw invalid(`too many links in ${displayPath(path)}`);
    if (name === ".." && trail.length > 1) trail.pop();
    if (name === ".." || name === "." || name === "") continue;
    const above = last();
    const node = above?.kind === "directory" ? childOf(above, name) : undefined;
    if (node?.kind === "symlink") {
      links++;
      if (node.target.startsWith("/")) trail.length = 1;
      left.push(...node.target.split("/").reverse());
    } else trail.push({ name, node });
  }
  return { parts: trail.slice(1).map(({ name }) => name), node: last() };
}

export function checkDepth(depth: number): void {
  if (depth > DEPTH_MAX) throw invalid(`directories are nested more than ${DEPTH_MAX} deep`);
}

/** Splits a user-supplied path into components. ".." stops at the root. */
export function splitPath(text: string): string[] {
  if (text.includes("\0")) throw invalid(`the path ${JSON.stringify(text.slice(0, 200))} contains a NUL character`);
  return blocking.cleanPath(blocking.toBytes(text));
}

export function displayPath(parts: readonly string[]): string {
  return blocking.quoteName(`/${parts.join("/")}`);
}
