// Selects the paths of a context that COPY sources match, including symlink targets. Symlinks resolve as if the context
// were the root.

import { lstatSync, readdirSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import type { IgnoreMatcher } from "../../../../proto/parse/dockerignore.ts";
import { compileGlob, hasWildcards } from "../../../../proto/parse/path-pattern.ts";
import { isHostName, linuxPath } from "../../../client/host-files.ts";

const LINKS_MAX = 40;

export interface PathSelection {
  /** Whether the entire subtree is selected. */
  isWhole: boolean;
  readonly inside: Map<string, PathSelection>;
}

interface PathNode extends PathSelection {
  readonly inside: Map<string, PathNode>;
  readonly path: string;
  readonly parent: PathNode | undefined;
}

/** Selects everything if there are no patterns. */
export function selectPaths(root: string, patterns: readonly string[], ignore: IgnoreMatcher): PathSelection {
  const top: PathNode = { isWhole: patterns.length === 0, inside: new Map(), path: "", parent: undefined };
  const statOf = (path: string): ReturnType<typeof lstatSync> => lstatSync(join(root, path), { throwIfNoEntry: false });
  const isDirectory = ({ path }: PathNode): boolean => statOf(path)?.isDirectory() === true;

  /** Records each step and returns the resolved entry, which is never a symlink. */
  const enter = (from: PathNode, name: string, links = { left: LINKS_MAX }): PathNode | undefined => {
    if (name === "" || name === ".") return from;
    if (name === "..") return from.parent ?? top;
    if (!isHostName(name)) return undefined;
    const path = posix.join(from.path, name);
    const stat = ignore.skipsDir(path) || !isDirectory(from) ? undefined : statOf(path);
    if (stat === undefined) return undefined;
    const entry = from.inside.get(name) ?? { isWhole: false, inside: new Map<string, PathNode>(), path, parent: from };
    from.inside.set(name, entry);
    if (!stat.isSymbolicLink()) return entry;
    if (links.left-- === 0) return undefined;
    const target = linuxPath(readlinkSync(join(root, path)));
    return target
      .split("/")
      .reduce<PathNode | undefined>((at, step) => at && enter(at, step, links), target.startsWith("/") ? top : from);
  };
  const namesIn = (entry: PathNode, pattern: string): readonly string[] => {
    if (!hasWildcards(pattern)) return [pattern, pattern.replaceAll(/\\(.)/gs, "$1")];
    return isDirectory(entry) ? [pattern, ...readdirSync(join(root, entry.path)).filter(compileGlob(pattern))] : [];
  };

  for (const pattern of patterns) {
    let entries = [top];
    for (const step of pattern.split("/")) {
      if (step.includes("**")) break;
      entries = [
        ...new Set(entries.flatMap((entry) => namesIn(entry, step).flatMap((name) => enter(entry, name) ?? []))),
      ];
    }
    for (const entry of entries) entry.isWhole = true;
  }
  return top;
}
