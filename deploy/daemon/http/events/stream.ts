// Merges this node's events with the cluster's while the node is a manager. Past events come first, in time order,
// followed by live ones.

import type { EngineEvent, EventBus } from "../../../../agent/index.ts";
import { childSignal } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { MergedStream } from "../../../../proto/base/merge.ts";
import { because } from "../../../../proto/base/reason.ts";
import { printEarliestTimestamp } from "../../../../proto/base/timestamp.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { ClusterEvent } from "../../../../proto/gen/events.ts";
import type {
  ClusterEvents,
  EventPeriod,
  EventSource,
  EventWarning,
} from "../../../../proto/model/monitoring/events.ts";

/** The longest delay that a timer supports. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** How often a listener checks whether the node has become a manager. */
const ROLE_POLL_MS = 500;

type EventOrWarning = EngineEvent | EventWarning;

export interface EventSources {
  readonly bus: EventBus;
  readonly manager: () => EventSource | undefined;
  readonly clock: Clock;
}

/** May yield events outside the requested period. */
export async function* streamEvents(
  sources: EventSources,
  requested: EventPeriod & { readonly withHistory: boolean },
  signal: AbortSignal,
): AsyncGenerator<EventOrWarning> {
  const { bus, clock } = sources;
  const { sinceMs, untilMs, withHistory } = requested;
  const [reading, until] = [childSignal(signal), childSignal(signal)];
  const leftMs = untilMs - clock.now();
  const cancel = leftMs > TIMER_MS_MAX ? undefined : clock.after(leftMs, () => until.abort());
  try {
    // Read in one tick, so no event is missed or repeated between the past and live streams.
    const [own, later, manager] = [bus.recent(), bus.follow(until.signal), sources.manager()];
    const cluster = manager?.events();
    const oldestMs = (own[0]?.atUs ?? 0) / 1_000;
    if (bus.hasForgotten && sinceMs > 0 && sinceMs < oldestMs)
      yield {
        warning: asWarning(
          "records-missing",
          `container events on this node only go back to ${printEarliestTimestamp(oldestMs)}`,
        ),
        reason: because("history-start"),
      };
    if (withHistory) yield* byTime(own, cluster?.past(requested, signal) ?? []);
    if (leftMs <= 0) return;
    const merge = new MergedStream<EventOrWarning>();
    merge.add(untilAborted(later, until.signal));
    merge.add(followClusterEvents(sources, { manager, cluster, untilMs }, reading.signal));
    merge.seal();
    yield* merge;
  } finally {
    cancel?.();
    for (const child of [reading, until]) {
      child.abort();
      child.release();
    }
  }
}

/** Drops duplicates: the cluster's events may repeat this node's, read back from Redis. */
async function* byTime(
  own: readonly EngineEvent[],
  cluster: ReturnType<ClusterEvents["past"]> | readonly never[],
): AsyncGenerator<EventOrWarning> {
  const ids = new Map(own.map(({ atUs, id }) => [atUs, id]));
  let next = 0;
  for await (const item of cluster) {
    if ("atUs" in item) {
      for (let event = own[next]; event !== undefined && event.atUs < item.atUs; event = own[++next]) yield event;
      if (item.index === 0 && ids.get(item.atUs) === item.id) continue;
    }
    yield scoped(item);
  }
  yield* own.slice(next);
}

/** Follows the current manager, and any later one if the node is promoted. */
async function* followClusterEvents(
  sources: EventSources,
  first: {
    readonly manager: EventSource | undefined;
    readonly cluster: ClusterEvents | undefined;
    readonly untilMs: number;
  },
  signal: AbortSignal,
): AsyncGenerator<EventOrWarning> {
  const { clock } = sources;
  const { untilMs } = first;
  let { cluster, manager } = first;
  for (let sinceMs = 0; ;) {
    try {
      // A new manager replays old log entries, which must not appear as live events.
      for await (const item of cluster?.later(untilMs, signal) ?? [])
        if ("warning" in item || item.atUs >= sinceMs * 1_000) yield scoped(item);
    } catch (error) {
      if (!isSwarmError(error, "Unavailable")) throw error;
      await clock.sleep(ROLE_POLL_MS, signal);
      if (sources.manager() === manager) throw error;
      yield {
        warning: asWarning("records-missing", "the manager on this node has stopped, so cluster events have ended"),
      };
    }
    sinceMs = clock.now();
    if (sinceMs >= untilMs) return;
    await clock.sleep(Math.min(ROLE_POLL_MS, untilMs - sinceMs), signal);
    cluster = sources.manager() === manager ? undefined : sources.manager()?.events();
    manager = sources.manager();
    for await (const item of cluster?.past({ sinceMs, untilMs }, signal) ?? [])
      if ("atUs" in item && item.index > 0) yield scoped(item);
  }
}

function scoped(item: ClusterEvent | EventWarning): EventOrWarning {
  return "warning" in item || item.type === "container" ? item : { ...item, scope: "swarm" };
}

async function* untilAborted<T>(stream: AsyncIterable<T>, signal: AbortSignal): AsyncGenerator<T> {
  try {
    yield* stream;
  } catch (error) {
    if (error !== signal.reason) throw error;
  }
}
