// What a writable layer changes of the image below it, from the folders of both: nothing is mounted, and of the image only that is
// looked at which the layer touches. Blocking: for a Worker.

import { lstatSync, readdirSync } from "node:fs";
import { type HeldEntry, hidesLower, holdEntry, namesIn } from "../archive/held-entry.ts";
import { type DirFd, OPAQUE_ATTRIBUTE, readLink, xattrsAt, xattrsOf } from "../archive/layer-files.ts";
import { folderBelow } from "../archive/layers-below.ts";
import { toBytes, toText } from "./root-paths.ts";

export interface FileChange {
  /** Absolute in the container. */
  readonly path: string;
  readonly kind: "changed" | "added" | "deleted";
}

interface Level {
  /** Of the directory, with a slash at its end but none at its start. */
  readonly prefix: string;
  readonly depth: number;
  /** The folders that the image's directory of that path is made of, topmost first. */
  readonly below: readonly string[];
  /** Nothing of those shows through. */
  readonly isOpaque: boolean;
  readonly without: ReadonlySet<string>;
}

/** Parents before what is in them. `layers`: topmost first. */
export function changesOf(upper: DirFd, layers: readonly string[]): Iterable<FileChange> {
  return walk(upper, {
    prefix: "",
    depth: 0,
    below: layers.map(toBytes),
    isOpaque: false,
    without: scaffolding(upper, layers),
  });
}

function* walk(dir: DirFd, level: Level): Generator<FileChange> {
  const hidden = level.isOpaque
    ? level.below.flatMap((folder) => readdirSync(Buffer.from(folder, "latin1"), "latin1"))
    : [];
  for (const name of new Set([...namesIn(dir, level.depth), ...hidden])) {
    const inner = level.prefix + name;
    if (level.without.has(inner)) continue;
    const path = toText(`/${inner}`);
    const below = lookUp(level.below, name);
    using held = holdEntry(dir, name);
    if (held === undefined || hidesLower(held.stat)) {
      if (below !== undefined) yield { path, kind: "deleted" };
      continue;
    }
    yield { path, kind: below === undefined ? "added" : "changed" };
    if (!held.stat.isDirectory()) continue;
    const isOpaque = level.isOpaque || xattrsOf(dir, name).has(OPAQUE_ATTRIBUTE);
    yield* walk(held.fd, { ...level, prefix: `${inner}/`, depth: level.depth + 1, below: below ?? [], isOpaque });
  }
}

/** As overlayfs would: the folders of a directory, none for a file, undefined where the image has nothing of that name. */
export function lookUp(folders: readonly string[], name: string): readonly string[] | undefined {
  const found: string[] = [];
  for (const path of folders.map((folder) => `${folder}/${name}`)) {
    const stat = lstatSync(Buffer.from(path, "latin1"), { bigint: true, throwIfNoEntry: false });
    if (stat === undefined) continue;
    if (hidesLower(stat)) break;
    if (!stat.isDirectory()) return found;
    found.push(path);
    if (xattrsAt(path).has(OPAQUE_ATTRIBUTE)) break;
  }
  return found.length > 0 ? found : undefined;
}

/** The paths that are in the layer only because every container has a mount or a mark there. */
export function scaffolding(upper: DirFd, layers: readonly string[]): ReadonlySet<string> {
  const paths = blanks(upper, [".dockerenv", "dev", "proc", "sys"]);
  using etc = holdEntry(upper, "etc");
  if (etc?.stat.isDirectory() !== true) return new Set(paths);
  const inEtc = blanks(etc.fd, ["hostname", "hosts", "mtab", "resolv.conf"]).map((name) => `etc/${name}`);
  const was = folderBelow(layers, ["etc"]) ?? { mode: 0o755, uid: 0, gid: 0 };
  const { gid, mode, uid } = etc.stat;
  const isSame = Number(mode & 0o7777n) === was.mode && Number(uid) === was.uid && Number(gid) === was.gid;
  return new Set([...paths, ...(isSame && namesIn(etc.fd, 0).length === inEtc.length ? ["etc"] : inEtc)]);
}

function blanks(dir: DirFd, names: readonly string[]): readonly string[] {
  return names.filter((name) => {
    using held = holdEntry(dir, name);
    return held !== undefined && isBlank(held);
  });
}

function isBlank({ fd, stat }: HeldEntry): boolean {
  if (stat.isDirectory()) return namesIn(fd, 0).length === 0;
  return stat.isFile() ? stat.size === 0n : readLink(fd, "") === "/proc/mounts";
}
