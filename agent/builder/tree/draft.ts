// A writable in-memory tree with a memory limit. Its `children` hold only what differs from the layers below.

import { blocking } from "../../../native/index.ts";
import { exhausted, invalid } from "../../../proto/base/errors.ts";
import {
  type FileMetadata,
  type Directory,
  type Node,
  checkDepth,
  childOf,
  newDirectory,
  resolve,
  rootOf,
  displayPath,
} from "./node.ts";

const NAME_BYTES_MAX = 255;
const MEMORY_BYTES_MAX = 640 * 1024 * 1024;
/** Approximate memory costs. */
const NODE_BYTES = 512;
export const PART_BYTES = 128;

export class Draft {
  readonly root: Directory;
  #leftBytes: number;

  constructor(layers: readonly string[], bytesMax: number = MEMORY_BYTES_MAX) {
    this.root = rootOf(layers);
    this.#leftBytes = bytesMax;
  }

  spend(bytes: number): void {
    this.#leftBytes -= bytes;
    if (this.#leftBytes >= 0) return;
    throw exhausted(
      "too many files: a context or step is limited to about a million; exclude some with .dockerignore or --exclude",
    );
  }

  put<Made extends Node>(directory: Directory, name: string, node: Made): Made {
    if (name.length > NAME_BYTES_MAX) throw invalid(`${blocking.quoteName(name)}: file name too long`);
    this.spend(NODE_BYTES + name.length);
    for (const [key, value] of node.xattrs ?? []) this.spend(NODE_BYTES + key.length + value.length);
    directory.children.set(name, node);
    return node;
  }

  /** An existing directory keeps its contents. */
  putDirectory(directory: Directory, name: string, metadata: FileMetadata): Directory {
    const old = childOf(directory, name);
    const made = newDirectory(metadata);
    return this.put(
      directory,
      name,
      old?.kind === "directory" ? { ...made, children: old.children, below: old.below } : made,
    );
  }

  /** Returns the writable directory at a path, creating missing ones with `metadata`. Symlinks cannot escape `root`. */
  directoryAt(path: readonly string[], metadata: FileMetadata, root: Directory = this.root): Directory {
    const { parts } = resolve(root, path);
    checkDepth(parts.length);
    let directory = root;
    for (const [index, name] of parts.entries()) {
      const next = childOf(directory, name) ?? newDirectory(metadata);
      if (next.kind !== "directory") throw invalid(`mkdir ${displayPath(parts.slice(0, index + 1))}: not a directory`);
      directory = directory.children.has(name) ? next : this.put(directory, name, next);
    }
    return directory;
  }
}
