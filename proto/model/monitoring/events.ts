// The interface through which the daemon reads cluster events from its local manager. It needs no leader.

import type { UnixMs } from "../../base/clock.ts";
import type { Reason } from "../../base/reason.ts";
import type { WarningText } from "../../base/warning.ts";
import type { ClusterEvent } from "../../gen/events.ts";

/** Explains a gap in the events. */
export interface EventWarning {
  readonly warning: WarningText;
  readonly reason?: Reason | undefined;
}

export interface EventPeriod {
  /** 0 means from the oldest event. */
  readonly sinceMs: UnixMs;
  /** May be Infinity. */
  readonly untilMs: UnixMs;
}

/** Splits events into those before and those after this object was created. Each part is in log order. */
export interface ClusterEvents {
  past(period: EventPeriod, signal: AbortSignal): AsyncIterable<ClusterEvent | EventWarning>;
  /** Throws Unavailable when the manager stops. */
  later(untilMs: UnixMs, signal: AbortSignal): AsyncIterable<ClusterEvent | EventWarning>;
}

export interface EventSource {
  events(): ClusterEvents;
}
