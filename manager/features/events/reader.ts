// Reads cluster events for one client from this manager's history, split into those before and after the reader's
// creation.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { because } from "../../../proto/base/reason.ts";
import { printTimestamp, printEarliestTimestamp } from "../../../proto/base/timestamp.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { ClusterEvent } from "../../../proto/gen/events.ts";
import { type RecordSink, NO_REDIS } from "../../../proto/model/redis/sink.ts";
import type { ClusterEvents, EventPeriod, EventWarning } from "../../../proto/model/monitoring/events.ts";
import type { Gap, History } from "../history/types.ts";
import { RedisEvents } from "./redis-events.ts";
import { commitEvents } from "./commit-events.ts";
import { type LiveEvents, entryEvents } from "./live.ts";

export interface EventReaderOptions {
  readonly history: History;
  /** If unset, the reader follows the history by itself, as it also does when it has an end time. */
  readonly live?: LiveEvents;
  /** The index of the last committed entry. */
  readonly index: number;
  readonly changedAtMs: UnixMs;
  /** Redis is read up to `nowMs`. */
  readonly redis?: RecordSink | undefined;
  readonly nowMs?: UnixMs;
}

export class EventReader implements ClusterEvents {
  readonly #options: EventReaderOptions;

  constructor(options: EventReaderOptions) {
    this.#options = options;
  }

  async *past(period: EventPeriod, signal: AbortSignal): AsyncGenerator<ClusterEvent | EventWarning> {
    const { redis = NO_REDIS, history, nowMs = Infinity } = this.#options;
    const { sinceMs, untilMs } = period;
    const archived = new RedisEvents(redis, { sinceMs, untilMs: Math.min(untilMs, nowMs) }, signal);
    const { fromMs, gaps } = history.reach();
    const before = { fromMs: 0, toMs: fromMs };
    const firstMs = sinceMs > 0 && sinceMs < fromMs ? ((await archived.firstIn(before)) ?? fromMs) : 0;
    if (sinceMs < firstMs)
      yield {
        warning: asWarning(
          "records-missing",
          `the cluster's history reaches back to ${printEarliestTimestamp(firstMs)}`,
        ),
        reason: because("history-start"),
      };
    const isRequested = (gap: Gap): boolean => gap.toMs >= sinceMs && gap.fromMs <= untilMs;
    for (const gap of gaps.filter(isRequested)) if ((await archived.firstIn(gap)) === undefined) yield gapWarning(gap);
    yield* archived.withContainers(archived.filled(this.#recorded(period, signal), [before, ...gaps]));
    // Reading may have uncovered corruption, and with it new gaps.
    for (const gap of history.reach().gaps.filter(isRequested))
      if (!gaps.some((known) => known.fromMs <= gap.fromMs && known.toMs >= gap.toMs)) yield gapWarning(gap);
  }

  async *later(untilMs: UnixMs, signal: AbortSignal): AsyncGenerator<ClusterEvent | EventWarning> {
    const { changedAtMs, history, index, live } = this.#options;
    const until = untilMs === Infinity ? "never" : untilMs;
    let last = { version: index, atMs: changedAtMs };
    const shared = until === "never" ? live?.after(index, signal) : undefined;
    const commits = shared ?? entryEvents(history, { from: { afterIndex: index }, until, mayStall: true }, signal);
    for await (const commit of commits) {
      const gaps = commit.version === last.version + 1 ? [] : history.reach().gaps;
      for (const gap of gaps) if (gap.toMs > last.atMs && gap.fromMs <= commit.atMs) yield gapWarning(gap);
      last = commit;
      yield* commit.events;
    }
  }

  async *#recorded({ sinceMs, untilMs }: EventPeriod, signal: AbortSignal): AsyncGenerator<ClusterEvent> {
    const { history, index } = this.#options;
    for await (const commit of history.commits({ from: { sinceMs }, until: "now", mayStall: true }, signal)) {
      if (commit.version > index || commit.atMs > untilMs) return;
      yield* commitEvents(commit);
    }
  }
}

function gapWarning({ fromMs, toMs }: Gap): EventWarning {
  return {
    warning: asWarning(
      "records-missing",
      `this manager has no events from ${printTimestamp(fromMs)} to ${printEarliestTimestamp(toMs)}; another manager may have them`,
    ),
  };
}
