// How the daemon reads the cluster's events from its manager, which needs no leader for it.

import type { UnixMs } from "../base/clock.ts";
import type { ClusterEvent } from "../gen/events.ts";

/** A sentence about events that cannot be told. */
export interface EventWarning {
  readonly warning: string;
}

export interface EventPeriod {
  /** 0: as far back as there are any. */
  readonly sinceMs: UnixMs;
  /** May be Infinity. */
  readonly untilMs: UnixMs;
}

/** Divided at the moment at which it was made; each part is in the order of the log. */
export interface ClusterEvents {
  past(period: EventPeriod, signal: AbortSignal): AsyncIterable<ClusterEvent | EventWarning>;
  /** Throws Unavailable when the manager stops. */
  later(untilMs: UnixMs, signal: AbortSignal): AsyncIterable<ClusterEvent | EventWarning>;
}

export interface EventSource {
  events(): ClusterEvents;
}
