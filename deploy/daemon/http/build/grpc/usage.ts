// The build cache for `buildx du` and `buildx prune`.

import { NS_PER_MS } from "../../../../../proto/base/units.ts";
import type { CacheRecord } from "../../../../../agent/index.ts";
import { singleMessage } from "../../../../../proto/buildkit/messages.ts";
import { CONTROL } from "../../../../../proto/buildkit/methods.ts";
import { type Handler, streaming, unary } from "../../../../../proto/buildkit/server.ts";
import type { UsageRecord, UsageRequest } from "../../../../../proto/gen/buildkit.ts";
import { compileFilters } from "../../../../../proto/model/filters.ts";
import { requireAdmin } from "../../images/restricted.ts";
import type { Backend } from "../../route.ts";
import type { ApiRequest } from "../../server/request.ts";
import { splitCommaList } from "../request.ts";
import { CACHE_FILTERS, cacheRecords, pruneCache } from "../cache.ts";
import { toTimestamp } from "./status.ts";

export function usageHandlers(backend: Backend, upgrade: ApiRequest): Handler[] {
  return [
    unary(CONTROL.diskUsage, async (request, { signal }) => {
      await requireAdmin("builder du", { backend, request: upgrade }, signal);
      return { records: (await cacheRecords(backend)).filter(matcherOf(request, backend.clock.now())).map(recordOf) };
    }),
    streaming(CONTROL.prune, async (call) => {
      await requireAdmin("builder prune", { backend, request: upgrade }, call.signal);
      const request = await singleMessage(call);
      const gone = await pruneCache({ ...request, matches: matcherOf(request, backend.clock.now()) }, backend);
      for (const record of gone) await call.send(recordOf(record));
    }),
  ];
}

/** A record matches if it meets all conditions of any one filter, such as "type==regular,id~=ab". */
function matcherOf({ filters, unusedForNs }: UsageRequest, nowMs: number): (record: CacheRecord) => boolean {
  const anyOf = filters.map((filter) => splitCommaList(filter).map(conditionOf));
  const endMs = unusedForNs === "0" ? Infinity : nowMs - Number(unusedForNs) / NS_PER_MS;
  return (record) =>
    record.lastUsedAtMs <= endMs && (anyOf.length === 0 || anyOf.some((all) => all.every((holds) => holds(record))));
}

function conditionOf(text: string): (record: CacheRecord) => boolean {
  const [, key = text, operator, value = ""] = /^(\w+)([=!~])==?"?(.*?)"?$/.exec(text) ?? [];
  const holds = compileFilters([{ key, values: [value] }], CACHE_FILTERS);
  return operator === "!" ? (record) => !holds(record) : holds;
}

function recordOf(record: CacheRecord): UsageRecord {
  return {
    ...record,
    mutable: record.type !== "regular",
    inUse: record.isInUse,
    shared: record.isShared,
    createdAt: toTimestamp(record.createdAtMs),
    lastUsedAt: toTimestamp(record.lastUsedAtMs),
  };
}
