// Computes the diff between a writable layer and its image from their directories, without mounting them. Only paths
// that the layer touches are read in the image. Blocks, so use it only in a Worker.

import { lstatSync, readdirSync } from "node:fs";
import { type EntryHandle, isWhiteoutStat, openEntry, listNames } from "../tar/entry-handle.ts";
import { type DirFd, OPAQUE_ATTRIBUTE, readLink, xattrsAt, xattrsOf } from "../tar/layer-syscalls.ts";
import { lowerDirectoryMetadata } from "../tar/lower-layers.ts";
import { toBytes, toText } from "./root-paths.ts";

export interface FileChange {
  /** An absolute path in the container. */
  readonly path: string;
  readonly kind: "changed" | "added" | "deleted";
}

interface Level {
  /** The directory's path, with a trailing slash and no leading slash. */
  readonly prefix: string;
  readonly depth: number;
  /** The lower directories that are merged at this path, topmost first. */
  readonly below: readonly string[];
  /** The lower directories are hidden. */
  readonly isOpaque: boolean;
  readonly without: ReadonlySet<string>;
}

/** Yields parents before their children. `layers` is ordered topmost first. */
export function changesOf(upper: DirFd, layers: readonly string[]): Iterable<FileChange> {
  return walk(upper, {
    prefix: "",
    depth: 0,
    below: layers.map(toBytes),
    isOpaque: false,
    without: runtimeStubs(upper, layers),
  });
}

function* walk(dir: DirFd, level: Level): Generator<FileChange> {
  const hidden = level.isOpaque
    ? level.below.flatMap((directory) => readdirSync(Buffer.from(directory, "latin1"), "latin1"))
    : [];
  for (const name of new Set([...listNames(dir, level.depth), ...hidden])) {
    const inner = level.prefix + name;
    if (level.without.has(inner)) continue;
    const path = toText(`/${inner}`);
    const below = lookUpInLayers(level.below, name);
    using held = openEntry(dir, name);
    if (held === undefined || isWhiteoutStat(held.stat)) {
      if (below !== undefined) yield { path, kind: "deleted" };
      continue;
    }
    yield { path, kind: below === undefined ? "added" : "changed" };
    if (!held.stat.isDirectory()) continue;
    const isOpaque = level.isOpaque || xattrsOf(dir, name).has(OPAQUE_ATTRIBUTE);
    yield* walk(held.fd, { ...level, prefix: `${inner}/`, depth: level.depth + 1, below: below ?? [], isOpaque });
  }
}

/**
 * Looks up a name as overlayfs does. Returns the merged directories, an empty list for a file, or undefined if the name
 * does not exist.
 */
export function lookUpInLayers(directories: readonly string[], name: string): readonly string[] | undefined {
  const found: string[] = [];
  for (const path of directories.map((directory) => `${directory}/${name}`)) {
    const stat = lstatSync(Buffer.from(path, "latin1"), { bigint: true, throwIfNoEntry: false });
    if (stat === undefined) continue;
    if (isWhiteoutStat(stat)) break;
    if (!stat.isDirectory()) return found;
    found.push(path);
    if (xattrsAt(path).has(OPAQUE_ATTRIBUTE)) break;
  }
  return found.length > 0 ? found : undefined;
}

/** Returns the paths that are in the layer only as standard mount points or marker files. */
export function runtimeStubs(upper: DirFd, layers: readonly string[]): ReadonlySet<string> {
  const paths = emptyStubs(upper, [".dockerenv", "dev", "proc", "sys"]);
  using etc = openEntry(upper, "etc");
  if (etc?.stat.isDirectory() !== true) return new Set(paths);
  const inEtc = emptyStubs(etc.fd, ["hostname", "hosts", "mtab", "resolv.conf"]).map((name) => `etc/${name}`);
  const was = lowerDirectoryMetadata(layers, ["etc"]) ?? { mode: 0o755, uid: 0, gid: 0 };
  const { gid, mode, uid } = etc.stat;
  const isSame = Number(mode & 0o7777n) === was.mode && Number(uid) === was.uid && Number(gid) === was.gid;
  return new Set([...paths, ...(isSame && listNames(etc.fd, 0).length === inEtc.length ? ["etc"] : inEtc)]);
}

function emptyStubs(dir: DirFd, names: readonly string[]): readonly string[] {
  return names.filter((name) => {
    using held = openEntry(dir, name);
    return held !== undefined && isEmptyStub(held);
  });
}

function isEmptyStub({ fd, stat }: EntryHandle): boolean {
  if (stat.isDirectory()) return listNames(fd, 0).length === 0;
  return stat.isFile() ? stat.size === 0n : readLink(fd, "") === "/proc/mounts";
}
