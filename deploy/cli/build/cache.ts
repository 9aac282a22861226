// Lists and prunes this node's build cache, for `builder` and `system`.

import { ago, printDecimalBytes } from "../../../proto/base/units.ts";
import type { BuildCacheRecord } from "../../docker/json/responses.ts";
import type { Context } from "../context.ts";
import { ellipsis } from "../format/ellipsis.ts";
import type { Columns, Row } from "../format/list.ts";
import { filtersOf } from "../options.ts";
import { printPruned } from "../pruned.ts";

export interface CachePruning {
  readonly all?: boolean;
  readonly filter?: readonly string[];
  /** In bytes. */
  readonly keepStorage?: number;
}

export const CACHE_COLUMNS: Columns = [
  ["CACHE ID", "ID"],
  ["CACHE TYPE", "CacheType"],
  ["SIZE", "Size"],
  ["CREATED", "CreatedSince"],
  ["LAST USED", "LastUsedSince"],
  ["USAGE", "UsageCount"],
  ["SHARED", "Shared"],
];
const DESCRIPTION_MAX = 60;

export async function cacheRecords(context: Context): Promise<readonly BuildCacheRecord[]> {
  return (await context.builds()).cacheRecords();
}

export function cacheRow(record: BuildCacheRecord, nowMs: number): Row {
  const since = (time: string): string => ago(Date.parse(time), nowMs);
  return {
    ID: `${record.ID.slice(0, 12)}${record.InUse ? "*" : ""}`,
    CacheType: record.Type,
    Description: ellipsis(record.Description, DESCRIPTION_MAX),
    Size: printDecimalBytes(record.Size),
    CreatedSince: since(record.CreatedAt),
    LastUsedSince: since(record.LastUsedAt),
    UsageCount: String(record.UsageCount),
    InUse: String(record.InUse),
    Shared: String(record.Shared),
  };
}

/** Prints the IDs of the removed records, and returns the number of bytes reclaimed. */
export async function pruneCache(
  context: Context,
  { all = false, filter, keepStorage }: CachePruning,
): Promise<number> {
  const filters = filtersOf(filter);
  const pruned = await (await context.builds()).pruneCache({ all, filters, keepBytes: keepStorage });
  printPruned(context, { what: "cache", lines: pruned.CachesDeleted ?? [] });
  return pruned.SpaceReclaimed;
}
