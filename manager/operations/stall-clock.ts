// The one clock for stall limits, which end an operation whose nodes report no progress. Nodes can report only to a
// leader that commits, so the clock does not count an outage, which is any time without such a leader.
// - A limit is extended by exactly the outages that it overlaps, so frequent elections do not postpone it for ever.
// - After an outage, nodes first have to reconnect, so no limit ends in the next 30 seconds, or sooner than it could if
//   it began then. Only leaders that all last less than that keep a limit from ending.
// - Outages are not stored. A manager knows nothing about the time before its start, and counts it as an outage.
// A timeout that the user specified is not a stall limit, and is compared with the wall clock.

import type { UnixMs } from "../../proto/base/clock.ts";

const RECONNECT_MS = 30_000;
/** The managers' clocks may differ by this much without counting as wrong. */
const CLOCK_SLACK_MS = 10_000;
/** Older outages are forgotten. */
const OUTAGES_MAX = 1_000;

/** A reading of the clock. A later reading may give a later deadline, so a caller that wakes at one computes it again. */
export interface Stalls {
  readonly now: UnixMs;
  /** When the last outage ended. Nodes have been able to report since then. */
  readonly resumedAtMs: UnixMs;
  /** When a limit that began at `fromMs` ends. */
  deadline(limit: { readonly fromMs: UnixMs; readonly limitMs: number }): UnixMs;
}

export interface StallSource {
  read(now: UnixMs): Stalls;
}

export interface Outage {
  readonly fromMs: UnixMs;
  readonly toMs: UnixMs;
}

export class StallClock implements StallSource {
  /** Invariant: they are sorted and do not overlap. Empty until the clock is first used. */
  #outages: readonly Outage[] = [];
  #latestMs = -Infinity;

  /** An election is an outage too, even if it seems to take no time. */
  skip({ fromMs, toMs }: Outage): void {
    const last = this.#advanceTo(toMs);
    this.#outages =
      fromMs <= last.toMs
        ? this.#outages.with(-1, { fromMs: last.fromMs, toMs: Math.max(last.toMs, toMs) })
        : [...this.#outages.slice(1 - OUTAGES_MAX), { fromMs, toMs }];
  }

  read(now: UnixMs): Stalls {
    const resumedAtMs = this.#advanceTo(now).toMs;
    const outages = this.#outages;
    return {
      now,
      resumedAtMs,
      deadline: ({ fromMs, limitMs }) => {
        // A time in the future was stored by a leader whose clock was ahead, so it is no later than the last outage.
        const startMs = fromMs > now + CLOCK_SLACK_MS ? resumedAtMs : fromMs;
        return Math.max(endOf(outages, { startMs, limitMs }), resumedAtMs + Math.min(limitMs, RECONNECT_MS));
      },
    };
  }

  /** Returns the last outage. If the wall clock was set back, the recorded times are meaningless, so it starts again. */
  #advanceTo(now: UnixMs): Outage {
    const known = now < this.#latestMs - CLOCK_SLACK_MS ? undefined : this.#outages.at(-1);
    if (known !== undefined) {
      this.#latestMs = Math.max(this.#latestMs, now);
      return known;
    }
    const unknownPast = { fromMs: -Infinity, toMs: now };
    this.#outages = [unknownPast];
    this.#latestMs = now;
    return unknownPast;
  }
}

function endOf(
  outages: readonly Outage[],
  { limitMs, startMs }: { readonly startMs: UnixMs; readonly limitMs: number },
): UnixMs {
  let endMs = startMs + limitMs;
  for (const { fromMs, toMs } of outages)
    if (toMs > startMs && fromMs < endMs) endMs += toMs - Math.max(fromMs, startMs);
  return endMs;
}
