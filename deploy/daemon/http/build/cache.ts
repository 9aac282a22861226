// Lists and prunes the build cache using Docker's filters and size limits.

import { statfs } from "node:fs/promises";
import type { CacheRecord } from "../../../../agent/index.ts";
import { type FilterTable, type FilterTest, invalidFilter, oneOf } from "../../../../proto/model/filters.ts";
import type { Backend } from "../route.ts";

function flag(key: string, holds: (record: CacheRecord) => boolean): FilterTest<CacheRecord> {
  return (value) => oneOf(key, ["true", "false"], (record: CacheRecord) => String(holds(record)))(value || "true");
}

/** Rejects an empty value, such as an unset shell variable, because it would match every record. */
function nonEmpty(key: string, test: FilterTest<CacheRecord>): FilterTest<CacheRecord> {
  return (value) => {
    if (value === "") throw invalidFilter(`${key}=`, "a value is required");
    return test(value);
  };
}

export const CACHE_FILTERS: FilterTable<CacheRecord> = {
  id: nonEmpty("id", (value) => (record) => record.id.startsWith(value)),
  type: (value) => (record) => record.type === value,
  description: nonEmpty("description", (value) => (record) => record.description.includes(value)),
  inuse: flag("inuse", (record) => record.isInUse),
  shared: flag("shared", (record) => record.isShared),
  private: flag("private", (record) => !record.isShared),
  mutable: flag("mutable", (record) => record.type !== "regular"),
  immutable: flag("immutable", (record) => record.type === "regular"),
};

/** A size of 0 means no limit. */
export interface CachePruneRequest {
  readonly all: boolean;
  readonly matches: (record: CacheRecord) => boolean;
  readonly reservedBytes: number;
  readonly maxUsedBytes: number;
  readonly minFreeBytes: number;
}

/** Avoids loading the builder for `docker system df` and `prune` on a daemon that has never built. */
export async function cacheRecords({ components }: Backend): Promise<readonly CacheRecord[]> {
  return components.hasBuildCache() ? (await components.builder()).cacheRecords() : [];
}

/** Returns the removed records. */
export async function pruneCache(pruning: CachePruneRequest, backend: Backend): Promise<readonly CacheRecord[]> {
  const records = await cacheRecords(backend);
  if (records.length === 0) return [];
  const { all, matches, reservedBytes, maxUsedBytes, minFreeBytes } = pruning;
  const bounds = maxUsedBytes > 0 ? [maxUsedBytes] : [];
  if (minFreeBytes > 0) {
    const { bavail, bsize } = await statfs(backend.options.stateDir);
    bounds.push(sumBytes(records) + bavail * bsize - minFreeBytes);
  }
  const keepBytes = Math.max(reservedBytes, bounds.length > 0 ? Math.min(...bounds) : 0);
  return (await backend.components.builder()).prune({ all, matches, ...(keepBytes > 0 && { keepBytes }) });
}

export function sumBytes(records: readonly CacheRecord[]): number {
  return records.reduce((sum, record) => sum + record.sizeBytes, 0);
}
