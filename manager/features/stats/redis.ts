// Reads stats from Redis: the list of nodes, and the per-minute stats of one node.

import { type SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { Figures, FiguresRange } from "../../../proto/gen/figures.ts";
import type { RecordSink, Series } from "../../../proto/model/redis/sink.ts";
import {
  LISTING_INTERVAL_MS,
  NODE_LIST,
  statsFromRecord,
  hourSeries,
  nodeFromListing,
  minuteSeries,
} from "../../../proto/model/monitoring/redis-stats.ts";
import { HOUR_MS, MINUTE_MS, type StatsRangeQuery } from "../../../proto/model/monitoring/stats.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";

type Listed = ReturnType<typeof nodeFromListing>;

const NODES_MAX = 10_000;
/** Limited because pages that arrive together are decoded in one turn of the leader's event loop. */
const READERS_MAX = 3;

/** Lists the nodes that recorded stats in or shortly before the range. Sets `warning` if Redis is unavailable. */
export async function redisStatsNodes(
  { redis }: { readonly redis?: RecordSink | undefined },
  range: FiguresRange | undefined,
  signal: AbortSignal,
): Promise<{ readonly nodes: readonly Listed[]; readonly oldestMs: number; readonly warning: WarningText | "" }> {
  if (range === undefined || redis?.isSet !== true) return { nodes: [], oldestMs: 0, warning: "" };
  const nodes = new Map<string, Listed>();
  // Look back two intervals, in case one of a node's entries was lost.
  const around = { sinceMs: Math.max(0, range.sinceMs - 2 * LISTING_INTERVAL_MS), untilMs: range.untilMs };
  try {
    for await (const page of redis.read(NODE_LIST, around, signal)) {
      for (const node of page.map(nodeFromListing)) nodes.set(node.id, node);
      if (nodes.size >= NODES_MAX) break;
    }
    return { nodes: [...nodes.values()], oldestMs: await oldestIn(redis, signal), warning: "" };
  } catch (error) {
    if (!isSwarmError(error, "Unavailable")) throw error;
    return {
      nodes: [],
      oldestMs: 0,
      warning: asWarning("records-missing", withCause("stats stored only in Redis are missing", error.message)),
    };
  }
}

/** Returns 0 if Redis has no stats. */
async function oldestIn(redis: RecordSink, signal: AbortSignal): Promise<number> {
  for await (const [first] of redis.read(NODE_LIST, { sinceMs: 0, untilMs: Infinity }, signal))
    if (first !== undefined) return first.atMs;
  return 0;
}

/** If the step is a multiple of an hour, hourly averages replace their minutes. Throws Unavailable. */
export async function* redisMinutes(
  redis: RecordSink,
  { nodeId, wanted }: { readonly nodeId: string; readonly wanted: StatsRangeQuery },
  signal: AbortSignal,
): AsyncGenerator<Figures, void, undefined> {
  const { sinceMs, stepMs, untilMs } = wanted.range;
  let nextMs = sinceMs;
  async function* upTo(series: Series, lastMs: number): AsyncGenerator<Figures, void, undefined> {
    if (lastMs < nextMs) return;
    for await (const page of redis.read(series, { sinceMs: nextMs, untilMs: lastMs }, signal))
      for (const record of page) yield statsFromRecord(record, wanted);
  }
  if (sinceMs % HOUR_MS === 0 && stepMs % HOUR_MS === 0) {
    for await (const hour of upTo(hourSeries(nodeId), untilMs - HOUR_MS)) {
      yield* upTo(minuteSeries(nodeId), hour.atMs - MINUTE_MS);
      yield { ...hour, count: HOUR_MS / MINUTE_MS };
      nextMs = hour.atMs + HOUR_MS;
    }
  }
  yield* upTo(minuteSeries(nodeId), untilMs - MINUTE_MS);
}

/** Limits the concurrent Redis reads of one request. After one fails, the rest fail at once instead of timing out. */
export class RedisReadLimiter {
  readonly #slots = new Semaphore(READERS_MAX);
  #failure: SwarmError | undefined;

  run<T>(read: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#slots.run(async () => {
      if (this.#failure !== undefined) throw this.#failure;
      try {
        return await read();
      } catch (error) {
        if (isSwarmError(error, "Unavailable")) this.#failure = error;
        throw error;
      }
    }, signal);
  }
}
