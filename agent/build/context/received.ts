// What has come for a build from one place: an archive, a single file, or a client's folder. It lies in one file, and is a tree in memory.
// Blocking: for a Worker.

import { invalid } from "../../../proto/base/errors.ts";
import { blocking } from "../../../native/index.ts";
import { type Content, extend } from "../tree/content.ts";
import { Draft, PART_BYTES } from "../tree/draft.ts";
import { contextTarget, putEntry } from "../tree/entries.ts";
import { ROOT_OWNER, kindOf } from "../tree/node.ts";
import type { Spool } from "../tree/spool.ts";
import type { RemoteEntry } from "../types.ts";

/** Of the entry at `index`. */
export interface Piece {
  readonly index: number;
  readonly length: number;
}

export class Received {
  readonly draft: Draft = new Draft([]);
  readonly spool: Spool;
  readonly #contents: Content[] = [];

  constructor(spool: Spool) {
    this.spool = spool;
  }

  /** Takes the next entries of a folder, and answers the places of those whose data it needs. */
  list(entries: readonly RemoteEntry[]): number[] {
    const target = contextTarget(this.draft);
    return entries.flatMap(({ linkPath, mode, mtimeNs, path, sizeBytes, xattrs }) => {
      const content = { holder: this.spool.holder, size: 0, extents: [] };
      const index = this.#contents.push(content) - 1;
      const type = kindOf(mode);
      if (type === undefined || type === "character" || type === "block") return [];
      const kind = type === "file" && linkPath !== "" ? "hardlink" : type;
      const names = { path: blocking.toBytes(path), linkPath: blocking.toBytes(linkPath) };
      const facts = { mode: mode & 0o7777, mtimeNs, xattrs: new Map(Object.entries(xattrs)), ...ROOT_OWNER };
      putEntry(target, { kind, deviceMajor: 0, deviceMinor: 0, ...names, ...facts }, content);
      return kind === "file" && sizeBytes > 0 ? index : [];
    });
  }

  /** `pieces`: what the bytes consist of, for a folder. A file is as long as what comes of it. */
  append(bytes: Uint8Array, pieces: readonly Piece[]): void {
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
