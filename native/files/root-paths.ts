// Resolves paths inside a container's root, so that neither symlinks nor ".." can escape it. Paths are byte strings.
// Blocks, so use it only in a Worker.

import { type SwarmError, invalid, notFound } from "../../proto/base/errors.ts";
import { openEntry } from "../tar/entry-handle.ts";
import { cleanPath } from "../tar/layer-applier.ts";
import { close, type DirFd, openInRoot, openRoot, readLink } from "../tar/layer-syscalls.ts";
import { quoteName } from "../tar/tar-entry.ts";

/** The same limit as the kernel's. */
const LINKS_MAX = 40;

export interface DirHandle extends Disposable {
  readonly fd: DirFd;
}

export interface PathInfo {
  readonly name: string;
  readonly sizeBytes: number;
  /** st_mode, including the file type. */
  readonly mode: number;
  readonly modifiedAtMs: number;
  /** For a symlink, the resolved absolute path, which need not exist. Otherwise empty. */
  readonly linkTarget: string;
}

export function toBytes(text: string): string {
  return Buffer.from(text).toString("latin1");
}

export function toText(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString();
}

function dirHandle(fd: DirFd): DirHandle {
  return { fd, [Symbol.dispose]: () => close(fd) };
}

/** `path` is a host path and an ordinary string, not a byte string. */
export function rootAt(path: string): DirHandle {
  return dirHandle(openRoot(path));
}

/** Returns undefined if the path is missing or not a directory. */
export function findDirectory(root: DirFd, parts: readonly string[]): DirHandle | undefined {
  const fd = openInRoot(root, parts.join("/"));
  return typeof fd === "string" ? undefined : dirHandle(fd);
}

export function requireDirectory(root: DirFd, parts: readonly string[]): DirHandle {
  const path = `/${parts.join("/")}`;
  const fd = openInRoot(root, path);
  if (typeof fd !== "string") return dirHandle(fd);
  if (fd === "ENOENT") throw missing(path);
  throw fd === "ELOOP" ? looping(path) : invalid(`${quoteName(path)} is not a directory`);
}

/**
 * Splits a path into its parent directory, entry name and name in an archive. A symlink is followed only if it has a
 * trailing slash, and "dir/." means the directory's contents.
 */
export function locatePath(path: string): {
  readonly above: readonly string[];
  readonly name: string;
  readonly called: string;
} {
  const parts = cleanPath(path);
  const called = /(?:^|\/)\.\/*$/.test(path) ? "." : (parts.at(-1) ?? "/");
  const isDir = called === "." || called === "/" || path.endsWith("/");
  return isDir ? { above: parts, name: ".", called } : { above: parts.slice(0, -1), name: called, called };
}

export function statPath(root: DirFd, path: string): PathInfo {
  const { above, called, name } = locatePath(path);
  using dir = requireDirectory(root, above);
  using held = openEntry(dir.fd, name);
  if (held === undefined) throw missing(path);
  const { stat } = held;
  return {
    name: toText(called),
    sizeBytes: Number(stat.size),
    mode: Number(stat.mode),
    modifiedAtMs: Number(stat.mtimeMs),
    linkTarget: stat.isSymbolicLink() ? toText(`/${resolveSymlinks(root, [...above, name]).join("/")}`) : "",
  };
}

/** Resolves the symlinks in a path, as far as the path exists. */
export function resolveSymlinks(root: DirFd, parts: readonly string[]): readonly string[] {
  const done: string[] = [];
  const left = parts.toReversed();
  for (let links = 0, part = left.pop(); part !== undefined; part = left.pop()) {
    if (part === "..") done.pop();
    if (part === ".." || part === "." || part === "") continue;
    using dir = findDirectory(root, done);
    const target = dir === undefined ? undefined : readLink(dir.fd, part);
    if (target === undefined) {
      done.push(part);
      continue;
    }
    if (++links > LINKS_MAX) throw looping(`/${parts.join("/")}`);
    if (target.startsWith("/")) done.length = 0;
    left.push(...target.split("/").reverse());
  }
  return done;
}

function missing(path: string): SwarmError {
  return notFound(`${quoteName(path)} does not exist`);
}

function looping(path: string): SwarmError {
  return invalid(`too many links in ${quoteName(path)}`);
}
