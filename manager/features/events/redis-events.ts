// Supplements a manager's history with events from Redis: cluster events that predate the history or fall in its gaps,
// and container events from all nodes. If Redis is unavailable, the reader gets one warning.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { ClusterEvent } from "../../../proto/gen/events.ts";
import type { RecordSink, Series } from "../../../proto/model/redis/sink.ts";
import { CLUSTER_EVENTS, CONTAINER_EVENTS, eventFromRecord, comesAfter } from "../../../proto/model/redis/events.ts";
import type { EventPeriod, EventWarning } from "../../../proto/model/monitoring/events.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import type { Gap } from "../history/types.ts";

const MINUTE_US = 60_000_000;
/** Limit on events from one minute that are sorted together. */
const SORTED_MAX = 20_000;

export class RedisEvents {
  readonly #redis: RecordSink;
  readonly #period: EventPeriod;
  readonly #signal: AbortSignal;
  readonly #warnings: EventWarning[] = [];
  #isAway = false;

  constructor(redis: RecordSink, period: EventPeriod, signal: AbortSignal) {
    this.#redis = redis;
    this.#period = period;
    this.#signal = signal;
  }

  /** Returns the time of the first cluster event within the gap, regardless of the requested period. */
  async firstIn({ fromMs, toMs }: Gap): Promise<UnixMs | undefined> {
    for await (const { atUs } of this.#read(CLUSTER_EVENTS, { sinceMs: fromMs + 1, untilMs: toMs - 1 }))
      return atUs / 1_000;
    return undefined;
  }

  /** Fills the gaps from Redis. Events at the edges of a gap are in both sources and are yielded once. */
  async *filled(recorded: AsyncIterable<ClusterEvent>, gaps: readonly Gap[]): AsyncGenerator<ClusterEvent> {
    let last: ClusterEvent | undefined;
    for await (const event of this.#withGaps(recorded, gaps)) if (comesAfter(event, last)) yield (last = event);
  }

  /** Merges in container events in time order. */
  async *withContainers(cluster: AsyncIterable<ClusterEvent>): AsyncGenerator<ClusterEvent | EventWarning> {
    const containers = this.#containers();
    let next = await containers.next();
    for await (const event of cluster) {
      for (; next.done !== true && next.value.atUs < event.atUs; next = await containers.next()) yield next.value;
      yield event;
    }
    for (; next.done !== true; next = await containers.next()) yield next.value;
    yield* this.#warnings;
  }

  async *#withGaps(recorded: AsyncIterable<ClusterEvent>, gaps: readonly Gap[]): AsyncGenerator<ClusterEvent> {
    const { sinceMs, untilMs } = this.#period;
    const within = ({ fromMs, toMs }: Gap): AsyncIterable<ClusterEvent> =>
      this.#read(CLUSTER_EVENTS, { sinceMs: Math.max(sinceMs, fromMs), untilMs: Math.min(untilMs, toMs) });
    let next = 0;
    for await (const event of recorded) {
      for (let gap = gaps[next]; gap !== undefined && gap.toMs * 1_000 <= event.atUs; gap = gaps[++next])
        yield* within(gap);
      yield event;
    }
    for (const gap of gaps.slice(next)) yield* within(gap);
  }

  async *#containers(): AsyncGenerator<ClusterEvent, void> {
    const held: ClusterEvent[] = [];
    const sorted = (): ClusterEvent[] => held.splice(0).sort((a, b) => a.atUs - b.atUs);
    for await (const event of this.#read(CONTAINER_EVENTS, this.#period)) {
      const isNextMinute = Math.floor(event.atUs / MINUTE_US) > Math.floor((held[0]?.atUs ?? 0) / MINUTE_US);
      if (isNextMinute || held.length >= SORTED_MAX) yield* sorted();
      held.push(event);
    }
    yield* sorted();
    try {
      const lost = this.#isAway ? 0 : await this.#redis.lostIn(CONTAINER_EVENTS, this.#period, this.#signal);
      if (lost > 0)
        this.#warnings.push({ warning: asWarning("records-missing", `${lost} container events never reached Redis`) });
    } catch (error) {
      this.#failed(error);
    }
  }

  async *#read(series: Series, range: EventPeriod): AsyncGenerator<ClusterEvent> {
    if (this.#isAway || range.sinceMs > range.untilMs) return;
    try {
      for await (const page of this.#redis.read(series, range, this.#signal)) yield* page.map(eventFromRecord);
    } catch (error) {
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    this.#signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    if (!this.#isAway)
      this.#warnings.push({
        warning: asWarning("records-missing", withCause("showing only the events stored on this node", error.message)),
      });
    this.#isAway = true;
  }
}
