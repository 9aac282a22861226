// Selects part of a tree into memory and computes its cache key. Blocking: runs in a Worker.

import type { Hash } from "node:crypto";
import { blocking } from "../../../native/index.ts";
import type { IgnoreMatcher } from "../../../proto/parse/dockerignore.ts";
import type { ContentReader } from "./content.ts";
import { type Draft, PART_BYTES } from "./draft.ts";
import { type Directory, type Node, checkDepth, childrenOf, newDirectory } from "./node.ts";

/** Drops everything that any of `filters` ignores. An ignored directory is retained if something in it is selected. */
export function filtered(root: Directory, filters: readonly IgnoreMatcher[], draft: Draft): Directory {
  const walk = (directory: Directory, prefix: string, depth: number): Directory => {
    checkDepth(depth);
    const kept = newDirectory(directory);
    for (const [name, node] of childrenOf(directory)) {
      const path = prefix + blocking.toText(name);
      const isWanted = !filters.some(({ ignores }) => ignores(path));
      if (node.kind !== "directory") {
        if (isWanted) draft.put(kept, name, node);
      } else if (isWanted || !filters.some(({ skipsDir }) => skipsDir(path))) {
        const inner = walk(node, `${path}/`, depth + 1);
        if (isWanted || inner.children.size > 0) draft.put(kept, name, { ...inner, isOnlyParent: !isWanted });
      }
    }
    return kept;
  };
  return walk(root, "", 0);
}

/**
 * Hashes everything except timestamps. `draft` limits the work, because symlinks can reference a large directory many
 * times.
 */
export function hashTree(top: Node, hash: Hash, reader: ContentReader, draft: Draft): void {
  const inodes = new Map<unknown, number>();
  const detail = (node: Node): unknown => {
    if (node.kind === "directory") return "";
    if (node.kind === "symlink") return node.target;
    if (node.kind !== "file") return [node.major, node.minor];
    if (inodes.has(node.inode)) return inodes.get(node.inode);
    inodes.set(node.inode, inodes.size);
    return reader.digest(node.content);
  };
  const walk = (name: string, node: Node, depth: number): void => {
    checkDepth(depth);
    draft.spend(PART_BYTES);
    const xattrs = node.xattrs?.map(([key, value]) => [key, Buffer.from(value).toString("base64")]);
    hash.update(JSON.stringify([depth, name, node.kind, node.mode, node.uid, node.gid, xattrs, detail(node)]));
    if (node.kind === "directory") for (const [inner, child] of childrenOf(node)) walk(inner, child, depth + 1);
  };
  walk("", top, 0);
}
