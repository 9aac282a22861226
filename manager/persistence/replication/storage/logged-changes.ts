// Reads changes that the log still holds from before its latest snapshot, which replay does not deliver again.

import type { IndexRange } from "../../../../proto/gen/history-segments.ts";
import { decodeStored } from "../../../../proto/model/stored-changes.ts";
import type { LoggedEntry } from "../../store/proposer.ts";
import type { LogStorage } from "../replicated-log-storage.ts";

export type LoggedEntries = Pick<LogStorage, "meta" | "lastIndex" | "entries">;

/** The range must be committed. Returns undefined if part of it was compacted. */
export function loggedChanges(storage: LoggedEntries, { after, upTo }: IndexRange): readonly LoggedEntry[] | undefined {
  const entries = storage.entries(after + 1, upTo + 1, Infinity);
  if (typeof entries === "string") return undefined;
  return entries
    .filter(({ data, type }) => type === 0 && data.length > 0)
    .map(({ data, index }) => ({ changes: decodeStored(data), index, bytes: data }));
}
