// Decides the path, owner and mode of copied files, following BuildKit's rules. Blocking: runs in a Worker.

import { invalid } from "../../../proto/base/errors.ts";
import { defined } from "../../../proto/base/assert.ts";
import type { Draft } from "../tree/draft.ts";
import type { Target } from "../tree/entries.ts";
import {
  type FileMetadata,
  type Directory,
  type Node,
  type Owner,
  ROOT_OWNER,
  checkDepth,
  childOf,
  childrenOf,
  splitPath,
  resolve,
  displayPath,
} from "../tree/node.ts";
import type { Chmod } from "./permissions.ts";
import type { SourceMatch } from "./sources.ts";

export interface DestinationOptions {
  /** A trailing slash means a directory. */
  readonly path: string;
  readonly owner: Owner | undefined;
  readonly chmod: Chmod;
  /** The modification time of newly created parent directories. */
  readonly nowS: number;
  readonly hasSeveral: boolean;
  /** With --parents, parent directories that already exist in the image are left unchanged. */
  readonly parents: boolean;
}

export class Destination {
  readonly #draft: Draft;
  readonly #placing: DestinationOptions;
  readonly #made: FileMetadata;
  /** Hard links are preserved only within one source. */
  readonly #inodes = new Map<unknown, symbol>();

  constructor(draft: Draft, placing: DestinationOptions) {
    this.#draft = draft;
    this.#placing = placing;
    this.#made = { ...(placing.owner ?? ROOT_OWNER), mode: 0o755, mtimeS: placing.nowS };
  }

  forArchive(): Target {
    const { owner, path } = this.#placing;
    const into = this.#draft.directoryAt(splitPath(path), this.#made);
    return { draft: this.#draft, into, owner, implied: this.#made, isStrict: false };
  }

  /** Copies a file, or the contents of a directory. */
  take({ name, node }: SourceMatch): void {
    const draft = this.#draft;
    const { chmod, hasSeveral, path } = this.#placing;
    const { node: old, parts } = resolve(draft.root, splitPath(path));
    const above = draft.directoryAt(parts.slice(0, -1), this.#made);
    this.#inodes.clear();
    if (node.kind === "directory")
      this.#merge(node, draft.directoryAt(parts, { ...this.#made, mode: chmod(this.#made.mode, true) }), parts);
    else if (path.endsWith("/") || old?.kind === "directory")
      this.#put(node, draft.directoryAt(parts, this.#made), [...parts, name]);
    else if (hasSeveral)
      throw invalid(
        "When using COPY or ADD with more than one source file, the destination must be a directory and end with a /",
      );
    else this.#put(node, above, parts);
  }

  #merge(from: Directory, into: Directory, path: readonly string[]): void {
    checkDepth(path.length);
    for (const [name, node] of childrenOf(from)) this.#put(node, into, [...path, name]);
  }

  #put(node: Node, into: Directory, path: readonly string[]): void {
    const name = defined(path.at(-1), "a name below the root");
    const old = childOf(into, name);
    const isDirectory = node.kind === "directory";
    if (old !== undefined && isDirectory !== (old.kind === "directory"))
      throw invalid(
        isDirectory
          ? `cannot copy to non-directory: ${displayPath(path)}`
          : `cannot replace directory ${displayPath(path)} with a file`,
      );
    const { gid, uid } = this.#placing.owner ?? node;
    const copy = {
      ...node,
      uid,
      gid,
      mode: node.kind === "symlink" ? node.mode : this.#placing.chmod(node.mode, isDirectory),
    };
    if (copy.kind === "file") {
      const inode = this.#inodes.get(copy.inode) ?? Symbol("inode");
      this.#inodes.set(copy.inode, inode);
      copy.inode = inode;
    }
    const kept = isDirectory && this.#placing.parents && node.isOnlyParent === true ? old : undefined;
    if (isDirectory) this.#merge(node, this.#draft.putDirectory(into, name, kept ?? copy), path);
    else this.#draft.put(into, name, copy);
  }
}
