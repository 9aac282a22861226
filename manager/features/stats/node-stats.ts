// Collects one node's stats from the node, and from Redis if the node is unavailable or no longer has them. A step that
// spans both sources is returned in two parts.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { type Figures, type FiguresOpen, StatsMessage } from "../../../proto/gen/figures.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { RecordSink } from "../../../proto/model/redis/sink.ts";
import { minuteSeries } from "../../../proto/model/monitoring/redis-stats.ts";
import { HOUR_MS, averageBySteps } from "../../../proto/model/monitoring/stats.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import { type NodeQueryDeps, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { type RedisReadLimiter, redisMinutes } from "./redis.ts";

export interface NodeStatsDeps extends NodeQueryDeps {
  readonly redis?: RecordSink | undefined;
}

export interface Source {
  readonly id: string;
  readonly name: string;
  /** Absent if the node was removed from the cluster. */
  readonly node?: NormalizedNode;
}

interface StatsQuery {
  readonly source: Source;
  readonly wanted: FiguresOpen;
  /** Undefined if Redis has just failed. */
  readonly turns: RedisReadLimiter | undefined;
}

/**
 * How long a dead node that is not yet marked down delays the response. The short timeout is for current stats, which
 * take a second to measure, and for ranges of up to an hour.
 */
const RESPONSE_TIMEOUT_MS = { short: 2_500, long: 15_000 } as const;
/** The limit per node, about 2 MB. */
const ROWS_MAX = 20_000;

class Gathered {
  readonly stats: Figures[] = [];
  oldestMs = Infinity;
  rows = 0;

  /** Returns false if the row limit is exceeded. */
  add(stats: Figures): boolean {
    this.rows += 1 + stats.services.length + stats.tasks.length;
    if (this.rows <= ROWS_MAX) this.stats.push(stats);
    return this.rows <= ROWS_MAX;
  }
}

export async function statsOf(deps: NodeStatsDeps, requested: StatsQuery, signal: AbortSignal): Promise<StatsMessage> {
  const { id, name } = requested.source;
  const own = await fromNode(deps, requested, signal);
  const found = typeof own === "string" ? new Gathered() : own;
  const standsIn = typeof own === "string" ? `node ${name} ${own}: its stats are` : undefined;
  let warning = "";
  try {
    const lost = await addFromRedis(deps, { ...requested, found }, signal);
    if (standsIn !== undefined) warning = `${standsIn} ${found.rows === 0 ? "missing" : "read from Redis"}`;
    if (lost > 0) warning += `${warning && "; "}up to ${lost} minutes of stats from node ${name} never reached Redis`;
  } catch (error) {
    if (!isSwarmError(error, "Unavailable")) throw error;
    warning = withCause(`${standsIn ?? `older stats of node ${name} are`} missing`, error.message);
  }
  if (found.rows > ROWS_MAX)
    warning = `stats of node ${name} are truncated at ${ROWS_MAX} rows: specify services, or choose a longer step`;
  const oldestMs = Number.isFinite(found.oldestMs) ? found.oldestMs : 0;
  return {
    ...StatsMessage.create({ nodeId: id, nodeName: name, oldestMs, warning: asWarning("records-missing", warning) }),
    figures: found.stats,
  };
}

/** On failure, returns the reason as text that follows the node's name. */
async function fromNode(
  deps: NodeQueryDeps,
  { source: { node }, wanted }: StatsQuery,
  signal: AbortSignal,
): Promise<Gathered | string> {
  const found = new Gathered();
  if (node === undefined) return found;
  if (isDown(node)) return "is down";
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "figuresOldestMs") found.oldestMs = frame.value;
    return frame?.$case !== "figures" || found.add(frame.value);
  };
  const { sinceMs = 0, untilMs = 0 } = wanted.range ?? {};
  const ms = RESPONSE_TIMEOUT_MS[untilMs - sinceMs <= HOUR_MS ? "short" : "long"];
  const failure = await queryNode(deps, { node, kind: { $case: "figures", value: wanted }, ms, take }, signal);
  return failure === undefined ? found : `did not respond (${failure})`;
}

/** Returns the number of minutes missing from Redis. */
async function addFromRedis(
  { redis }: NodeStatsDeps,
  { found, source, turns, wanted }: StatsQuery & { readonly found: Gathered },
  signal: AbortSignal,
): Promise<number> {
  const { range } = wanted;
  if (range === undefined || redis?.isSet !== true || turns === undefined || found.oldestMs <= range.sinceMs) return 0;
  const untilMs = Math.min(range.untilMs, found.oldestMs);
  const older = { ...wanted, range: { ...range, untilMs } };
  return turns.run(async () => {
    for await (const step of averageBySteps(redisMinutes(redis, { nodeId: source.id, wanted: older }, signal), older))
      if (!found.add(step)) break;
    return redis.lostIn(minuteSeries(source.id), { sinceMs: range.sinceMs, untilMs: untilMs - 1 }, signal);
  }, signal);
}
