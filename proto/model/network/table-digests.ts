// Summarizes a network table, so that a node that reconnects gets only the entries that it lacks. Entries fall into
// buckets by the hash of their content, and a bucket's digest is the sum of its hashes. Nothing depends on who sent the
// node's table, or when.

import { cached } from "../../base/cached.ts";
import { sha256Hex } from "../../base/sha256.ts";
import { NetworkTableChange, NetworkTableChange_Action } from "../../gen/networks.ts";
import { encoded } from "../encoded.ts";
import type { Entry } from "./entry-id.ts";

/** 96 bits of an entry's SHA-256. Signed integers need no allocation. */
interface Hash {
  readonly bucket: number;
  readonly high: number;
  readonly low: number;
}

const ENTRIES_PER_BUCKET = 16;
/** A larger table is sent in full, because comparing it would block the leader. */
export const DIGESTED_ENTRIES_MAX = 20_000;
const BUCKETS_MAX = DIGESTED_ENTRIES_MAX / ENTRIES_PER_BUCKET;

const hashes = new WeakMap<Entry["value"], Hash>();

export class TableDigests {
  /** Two for each bucket. */
  readonly words: readonly number[];

  /** `entries` must have no duplicates. */
  constructor(entries: readonly Entry[], bucketCount: number = Math.ceil(entries.length / ENTRIES_PER_BUCKET)) {
    const words = new Int32Array(2 * bucketCount);
    for (const entry of entries) {
      const { bucket, high, low } = hashOf(entry);
      const at = 2 * (bucket % bucketCount);
      words[at] = (words[at] ?? 0) + high;
      words[at + 1] = (words[at + 1] ?? 0) + low;
    }
    this.words = [...words];
  }

  /** Returns undefined if no table has digests of this length. */
  static like(words: readonly number[], entries: readonly Entry[]): TableDigests | undefined {
    const count = words.length / 2;
    return Number.isInteger(count) && count > 0 && count <= BUCKETS_MAX ? new TableDigests(entries, count) : undefined;
  }

  bucketOf(entry: Entry): number {
    return hashOf(entry).bucket % (this.words.length / 2);
  }

  /** Returns the buckets that have the same entries in the other table. */
  sharedWith(words: readonly number[]): readonly number[] {
    const isSame = (at: number): boolean => this.words[at] === words[at];
    return [...Array(this.words.length / 2).keys()].filter((bucket) => isSame(2 * bucket) && isSame(2 * bucket + 1));
  }
}

function hashOf(item: Entry): Hash {
  return cached(hashes, item.value, () => {
    const hex = sha256Hex(encoded(NetworkTableChange, { action: NetworkTableChange_Action.UPDATE, item }));
    const word = (index: number): number => Number.parseInt(hex.slice(8 * index, 8 * index + 8), 16) | 0;
    return { bucket: word(0) >>> 1, high: word(1), low: word(2) };
  });
}
