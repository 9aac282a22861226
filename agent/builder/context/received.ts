// The data that a build has received from one source: an archive, a single file or a client's directory. It is stored
// in one file and indexed by a tree in memory. Blocking: runs in a Worker.

import { invalid } from "../../../proto/base/errors.ts";
import { blocking } from "../../../native/index.ts";
import { type Content, extend } from "../tree/content.ts";
import { Draft, PART_BYTES } from "../tree/draft.ts";
import { contextTarget, putEntry } from "../tree/entries.ts";
import { ROOT_OWNER, kindOf } from "../tree/node.ts";
import type { Spool } from "../tree/spool.ts";
import type { RemoteEntry } from "../types.ts";

/** A chunk of the entry at `index`. */
export interface FileChunk {
  readonly index: number;
  readonly length: number;
}

export class ReceivedSource {
  readonly draft: Draft = new Draft([]);
  readonly spool: Spool;
  readonly #contents: Content[] = [];

  constructor(spool: Spool) {
    this.spool = spool;
  }

  /** Adds the next entries of a directory and returns the indexes of those whose data is needed. */
  list(entries: readonly RemoteEntry[]): number[] {
    const target = contextTarget(this.draft);
    return entries.flatMap(({ linkPath, mode, mtimeNs, path, sizeBytes, xattrs }) => {
      const content = { holder: this.spool.holder, size: 0, extents: [] };
      const index = this.#contents.push(content) - 1;
      const type = kindOf(mode);
      if (type === undefined || type === "character" || type === "block") return [];
      const kind = type === "file" && linkPath !== "" ? "hardlink" : type;
      const names = { path: blocking.toBytes(path), linkPath: blocking.toBytes(linkPath) };
      const metadata = { mode: mode & 0o7777, mtimeNs, xattrs: new Map(Object.entries(xattrs)), ...ROOT_OWNER };
      putEntry(target, { kind, deviceMajor: 0, deviceMinor: 0, ...names, ...metadata }, content);
      return kind === "file" && sizeBytes > 0 ? index : [];
    });
  }

  /** For a directory, `pieces` says which files the bytes belong to. A file's size is the number of bytes received. */
  append(bytes: Uint8Array, pieces: readonly FileChunk[]): void {
    let offset = this.spool.append(bytes);
    for (const { index, length } of pieces) {
      const content = this.#contents[index];
      if (content === undefined) throw invalid("the client sent a file that it had not listed");
      if (content.size > 0) this.draft.spend(PART_BYTES);
      extend(content, { position: content.size, length, offset });
      content.size += length;
      offset += length;
    }
  }
}
