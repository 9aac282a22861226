// Compares a node's table with the digests of the one that it holds, so that it gets only what it lacks. Pure.

import { type Entry, isRoutingKind } from "../../../../proto/model/network/entry-id.ts";
import { DIGESTED_ENTRIES_MAX, TableDigests } from "../../../../proto/model/network/table-digests.ts";
import type { EntryKey } from "./catalog.ts";

interface WantedTable {
  /** The entries that every node has. */
  readonly common: ReadonlyMap<EntryKey, Entry>;
  /** May repeat, and may include those of `common`. */
  readonly keys: readonly EntryKey[];
  readonly entryOf: (key: EntryKey) => Entry | undefined;
}

interface ResumedTable {
  /** The node's entries beyond the common ones. */
  readonly own: ReadonlyMap<EntryKey, Entry>;
  readonly heldBuckets: readonly number[];
  /** The entries that must be sent. */
  readonly missing: readonly EntryKey[];
}

/** Returns undefined if the whole table must be sent. */
export function resumeTable(
  { common, entryOf, keys }: WantedTable,
  heldDigests: readonly number[],
): ResumedTable | undefined {
  if (heldDigests.length === 0 || keys.length > DIGESTED_ENTRIES_MAX) return undefined;
  const own = new Map<EntryKey, Entry>();
  // Nodes digest only what they store, so routers get their routes and certificates again.
  const missing = new Set<EntryKey>();
  for (const key of keys) {
    const entry = common.has(key) ? undefined : entryOf(key);
    if (entry === undefined) continue;
    if (isRoutingKind(entry.$case)) missing.add(key);
    else own.set(key, entry);
  }
  const digests = TableDigests.like(heldDigests, [...common.values(), ...own.values()]);
  if (digests === undefined) return undefined;
  const heldBuckets = digests.sharedWith(heldDigests);
  const held = new Set(heldBuckets);
  // Usually every bucket matches, which spares a second pass over the entries.
  if (2 * held.size < heldDigests.length)
    for (const entries of [common, own])
      for (const [key, entry] of entries) if (!held.has(digests.bucketOf(entry))) missing.add(key);
  return { own, heldBuckets, missing: [...missing] };
}
