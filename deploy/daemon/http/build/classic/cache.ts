// The build cache in Docker's JSON: POST /build/prune and the cache section of GET /system/df.

import type { CacheRecord } from "../../../../../agent/index.ts";
import { compileFilters } from "../../../../../proto/model/filters.ts";
import { byUntil, labelFilters } from "../../../../../proto/model/prune-filters.ts";
import type { BuildCacheRecord } from "../../../../docker/json/responses.ts";
import { json } from "../../server/response.ts";
import type { Backend, CheckedRoute } from "../../route.ts";
import { readBytes } from "../request.ts";
import { CACHE_FILTERS, cacheRecords, pruneCache, sumBytes } from "../cache.ts";

export const prune: CheckedRoute<"POST /build/prune"> = async ({ query }, backend) => {
  const until = byUntil<CacheRecord>(({ lastUsedAtMs }) => lastUsedAtMs, backend.clock.now());
  // `docker system prune` forwards its label filters, but cache records have no labels.
  const labels = labelFilters(() => ({}));
  const bytes = (name: string): number => readBytes({ name, text: query.string(name) });
  const pruning = {
    all: query.boolean("all"),
    matches: compileFilters(query.filters(), { ...CACHE_FILTERS, ...labels, until, "unused-for": until }),
    reservedBytes: bytes("reserved-space") || bytes("keep-storage"),
    maxUsedBytes: bytes("max-used-space"),
    minFreeBytes: bytes("min-free-space"),
  };
  const gone = await pruneCache(pruning, backend);
  return json({
    CachesDeleted: gone.length === 0 ? null : gone.map(({ id }) => id),
    SpaceReclaimed: sumBytes(gone.filter(({ isShared }) => !isShared)),
  });
};

export async function cacheUsage(backend: Backend): Promise<BuildCacheRecord[]> {
  return (await cacheRecords(backend)).map((record) => ({
    ID: record.id,
    Type: record.type,
    Description: record.description,
    InUse: record.isInUse,
    Shared: record.isShared,
    Size: record.sizeBytes,
    CreatedAt: new Date(record.createdAtMs).toISOString(),
    LastUsedAt: new Date(record.lastUsedAtMs).toISOString(),
    UsageCount: record.uses,
  }));
}
