// The cluster's events for one listener, from this manager's history: those up to the moment at which it was made, and those after.

import type { UnixMs } from "../../proto/base/clock.ts";
import { printMoment } from "../../proto/base/moment.ts";
import type { ClusterEvent } from "../../proto/gen/events.ts";
import type { ClusterEvents, EventPeriod, EventWarning } from "../../proto/model/events.ts";
import type { Gap, History } from "../history/types.ts";
import { eventsOf } from "./events-of.ts";

export interface EventReaderOptions {
  readonly history: History;
  /** Of the last entry that is committed now. */
  readonly index: number;
  readonly changedAtMs: UnixMs;
}

export class EventReader implements ClusterEvents {
  readonly #options: EventReaderOptions;

  constructor(options: EventReaderOptions) {
    this.#options = options;
  }

  async *past({ sinceMs, untilMs }: EventPeriod, signal: AbortSignal): AsyncGenerator<ClusterEvent | EventWarning> {
    const { history, index } = this.#options;
    const { fromMs, gaps } = history.reach();
    if (sinceMs > 0 && sinceMs < fromMs)
      yield { warning: `the cluster's history reaches back to ${printMoment(fromMs)}` };
    yield* gaps.filter((gap) => gap.toMs >= sinceMs && gap.fromMs <= untilMs).map(gapWarning);
    for await (const commit of history.commits({ from: { sinceMs }, until: "now" }, signal)) {
      if (commit.version > index || commit.atMs > untilMs) return;
      yield* eventsOf(commit);
    }
  }

  async *later(untilMs: UnixMs, signal: AbortSignal): AsyncGenerator<ClusterEvent | EventWarning> {
    const { changedAtMs, history, index } = this.#options;
    const until = untilMs === Infinity ? "never" : untilMs;
    let last = { version: index, atMs: changedAtMs };
    for await (const commit of history.commits({ from: { afterIndex: index }, until }, signal)) {
      const gaps = commit.version === last.version + 1 ? [] : history.reach().gaps;
      for (const gap of gaps) if (gap.toMs > last.atMs && gap.fromMs <= commit.atMs) yield gapWarning(gap);
      last = commit;
      yield* eventsOf(commit);
    }
  }
}

function gapWarning({ fromMs, toMs }: Gap): EventWarning {
  return { warning: `this manager has no events from ${printMoment(fromMs)} to ${printMoment(toMs)}; another may` };
}
