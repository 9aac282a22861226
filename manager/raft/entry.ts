// Log entries and their size accounting.

import type { Index, Term } from "./ids.ts";

/** An application's proposal. The leader's first entry of a term is an empty one. */
export const ENTRY_NORMAL = 0;
/** A single configuration change (see conf-change-codec.ts). */
export const ENTRY_CONF_CHANGE = 1;
/** A batch of configuration changes with a transition. */
export const ENTRY_CONF_CHANGE_BATCH = 2;

export type EntryType = 0 | 1 | 2;

/** Immutable, because the log, storage and messages share its bytes. */
export interface Entry {
  readonly term: Term;
  readonly index: Index;
  readonly type: EntryType;
  readonly data: Uint8Array;
}

/** Identifies an entry. Two logs that contain the same id are identical up to it (Raft 5.3). */
export interface EntryId {
  readonly term: Term;
  readonly index: Index;
}

/** Returns the entry's protobuf size in bytes, so that size limits mean the same as in other implementations. */
export function entryBytes({ type, term, index, data }: Entry): number {
  const head = 3 + varintBytes(type) + varintBytes(term) + varintBytes(index);
  return data.length === 0 ? head : head + 1 + varintBytes(data.length) + data.length;
}

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 128; rest /= 128) bytes += 1;
  return bytes;
}

export function entriesBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  return bytes;
}

/** Returns the total data size, which counts toward the limits on uncommitted and in-flight bytes. */
export function payloadBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.data.length;
  return bytes;
}

/** Returns the longest prefix within the limit, but at least one entry if there are any. */
export function limitEntries(entries: readonly Entry[], maxBytes: number): readonly Entry[] {
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i];
    if (entry === undefined) break;
    bytes += entryBytes(entry);
    if (i > 0 && bytes > maxBytes) return entries.slice(0, i);
  }
  return entries;
}
