// Paths in a container's root, resolved as a program in there would have it: no link and no ".." leads out. Paths are byte strings.
// Blocking: for a Worker.

import { SwarmError } from "../../proto/base/errors.ts";
import { holdEntry } from "../archive/held-entry.ts";
import { cleanPath } from "../archive/layer-applier.ts";
import { close, type DirFd, openInRoot, openRoot, readLink } from "../archive/layer-files.ts";
import { shownName } from "../archive/tar-entry.ts";

/** As many as the kernel follows. */
const LINKS_MAX = 40;

export interface Folder extends Disposable {
  readonly fd: DirFd;
}

export interface PathFacts {
  readonly name: string;
  readonly sizeBytes: number;
  /** st_mode, with the kind. */
  readonly mode: number;
  readonly modifiedAtMs: number;
  /** Of a link: the absolute path that it comes to, which need not exist. Otherwise empty. */
  readonly linkTarget: string;
}

export function toBytes(text: string): string {
  return Buffer.from(text).toString("latin1");
}

export function toText(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString();
}

function folder(fd: DirFd): Folder {
  return { fd, [Symbol.dispose]: () => close(fd) };
}

/** `path` is one of the machine's, and text. */
export function rootAt(path: string): Folder {
  return folder(openRoot(path));
}

/** Undefined where it is missing or no directory. */
export function findFolder(root: DirFd, parts: readonly string[]): Folder | undefined {
  const fd = openInRoot(root, parts.join("/"));
  return typeof fd === "string" ? undefined : folder(fd);
}

export function needFolder(root: DirFd, parts: readonly string[]): Folder {
  const path = `/${parts.join("/")}`;
  const fd = openInRoot(root, path);
  if (typeof fd !== "string") return folder(fd);
  if (fd === "ENOENT") throw missing(path);
  throw fd === "ELOOP" ? looping(path) : new SwarmError("InvalidArgument", `${shownName(path)} is not a directory`);
}

/**
 * Which entry of which directory a path means, and what an archive calls it. A link is itself, unless a slash follows it; "dir/." is
 * what is in the directory.
 */
export function placeOf(path: string): {
  readonly above: readonly string[];
  readonly name: string;
  readonly called: string;
} {
  const parts = cleanPath(path);
  const called = /(?:^|\/)\.\/*$/.test(path) ? "." : (parts.at(-1) ?? "/");
  const isFolder = called === "." || called === "/" || path.endsWith("/");
  return isFolder ? { above: parts, name: ".", called } : { above: parts.slice(0, -1), name: called, called };
}

export function factsOf(root: DirFd, path: string): PathFacts {
  const { above, called, name } = placeOf(path);
  using dir = needFolder(root, above);
  using held = holdEntry(dir.fd, name);
  if (held === undefined) throw missing(path);
  const { stat } = held;
  return {
    name: toText(called),
    sizeBytes: Number(stat.size),
    mode: Number(stat.mode),
    modifiedAtMs: Number(stat.mtimeMs),
    linkTarget: stat.isSymbolicLink() ? toText(`/${resolved(root, [...above, name]).join("/")}`) : "",
  };
}

/** The same path without links, as far as it exists. */
export function resolved(root: DirFd, parts: readonly string[]): readonly string[] {
  const done: string[] = [];
  const left = parts.toReversed();
  for (let links = 0, part = left.pop(); part !== undefined; part = left.pop()) {
    if (part === "..") done.pop();
    if (part === ".." || part === "." || part === "") continue;
    using dir = findFolder(root, done);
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
  return new SwarmError("NotFound", `there is no ${shownName(path)}`);
}

function looping(path: string): SwarmError {
  return new SwarmError("InvalidArgument", `too many links in ${shownName(path)}`);
}
