// Splits a write into parts that each fit in a record. Pure. Any prefix of the parts leaves a valid log, and parts can
// safely be rewritten, because the term and vote go in the first part and the commit index advances only in the last.

import type { Entry, HardState, Index } from "raft-ts";
import { assert } from "../../../../proto/base/assert.ts";
import { entryPayloadBytes } from "./payload.ts";

/** Payload bytes per record, excluding entries. */
const OVERHEAD_BYTES = 128;

interface Work {
  readonly hard: HardState | null;
  readonly entries: readonly Entry[];
}

export interface SplitOptions {
  readonly payloadBytesMax: number;
  /** The commit index before this write. */
  readonly commit: Index;
}

/** Returns an empty list if there is nothing to write. */
export function splitWork(work: Work, { payloadBytesMax, commit }: SplitOptions): readonly Work[] {
  const groups = groupEntries(work.entries, payloadBytesMax - OVERHEAD_BYTES);
  const { hard } = work;
  if (hard === null) return groups.map((entries) => ({ hard: null, entries }));
  if (groups.length <= 1) return [{ hard, entries: groups[0] ?? [] }];
  return groups.map((entries, i) => ({ hard: i === groups.length - 1 ? hard : { ...hard, commit }, entries }));
}

function groupEntries(entries: readonly Entry[], bytesMax: number): readonly (readonly Entry[])[] {
  const groups: Entry[][] = [];
  let bytes = Infinity;
  for (const entry of entries) {
    const size = entryPayloadBytes(entry);
    assert(size <= bytesMax, `entry ${entry.index} of ${size} bytes fits a record`);
    bytes += size;
    if (bytes <= bytesMax) {
      groups.at(-1)?.push(entry);
    } else {
      groups.push([entry]);
      bytes = size;
    }
  }
  return groups;
}
