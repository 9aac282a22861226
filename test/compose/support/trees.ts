// Reads a project's directory into a table, and writes single paths of such a table to another directory.

import {
  chmodSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";

export interface Entry {
  readonly kind: "file" | "link" | "directory";
  /** A file's text or a link's target. */
  readonly text: string;
  readonly mode: number;
}

/** By relative path. */
export type Tree = ReadonlyMap<string, Entry>;

export function isWithin(path: string, parent: string): boolean {
  return `${path}/`.startsWith(`${parent}/`);
}

export function hasSameContent(a: Entry | undefined, b: Entry | undefined): boolean {
  return a?.kind === b?.kind && a?.text === b?.text;
}

/** A directory comes before what it holds. */
export function differences(a: Tree, b: Tree): readonly string[] {
  return [...new Set([...a.keys(), ...b.keys()])]
    .filter((path) => !hasSameContent(a.get(path), b.get(path)) || a.get(path)?.mode !== b.get(path)?.mode)
    .sort();
}

/** Reads the given paths of `root` and all that they hold, never through a symlink. */
export function readTree(root: string, paths: readonly string[]): Tree {
  const tree = new Map<string, Entry>();
  const visit = (path: string): void => {
    const full = join(root, path);
    const stat = lstatSync(full, { throwIfNoEntry: false });
    if (stat === undefined) return;
    const mode = stat.mode & 0o777;
    if (stat.isSymbolicLink()) tree.set(path, { kind: "link", text: readlinkSync(full), mode });
    else if (stat.isFile()) tree.set(path, { kind: "file", text: readFileSync(full, "utf8"), mode });
    else {
      tree.set(path, { kind: "directory", text: "", mode });
      for (const name of readdirSync(full).sort()) visit(`${path}/${name}`);
    }
  };
  for (const path of paths) visit(path);
  return tree;
}

/** Changes only what differs between `from` and `to`. A file is written in place, so that a bind of it sees the edit. */
export function patch(path: string, { from, to }: Readonly<Record<"from" | "to", Entry | undefined>>): void {
  const isNew = from?.kind !== to?.kind || to?.kind === "link";
  if (isNew) rmSync(path, { recursive: true, force: true });
  if (to === undefined) return;
  mkdirSync(to.kind === "directory" ? path : dirname(path), { recursive: true });
  if (to.kind === "link") symlinkSync(to.text, path);
  if (to.kind === "file" && !hasSameContent(from, to)) writeFileSync(path, to.text);
  if (to.kind !== "link" && (isNew || from?.mode !== to.mode)) chmodSync(path, to.mode);
}
