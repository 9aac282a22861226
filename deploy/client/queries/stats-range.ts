// Converts --at, --since, --until and --step to a range of whole minutes.

import { invalid } from "../../../proto/base/errors.ts";
import { parseTimestamp, printTimestamp } from "../../../proto/base/timestamp.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { FiguresRange } from "../../../proto/gen/figures.ts";
import { HOUR_MS, MINUTE_MS, stepStart } from "../../../proto/model/monitoring/stats.ts";

export type RangeFlags = Readonly<Partial<Record<"at" | "since" | "until" | "step", string>>>;

const DAY_MS = 24 * HOUR_MS;
/** The default step is the shortest one that gives at most ROWS rows. */
const STEPS_MS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * MINUTE_MS);
const ROWS = 30;

/** Returns undefined for live stats. Throws InvalidArgument. */
export function rangeOf({ at, since, step, until }: RangeFlags, nowMs: number): FiguresRange | undefined {
  /** The current minute is not recorded yet, so the previous one is used. */
  const minuteOf = (name: string, text: string): number => {
    const atMs = parseTimestamp(text, { name, nowMs });
    if (atMs > nowMs) throw invalid(`--${name} ${printTimestamp(atMs)} is in the future`);
    return Math.max(0, stepStart(Math.min(atMs, nowMs - MINUTE_MS)));
  };
  if (at !== undefined) {
    if ((since ?? until ?? step) !== undefined)
      throw invalid("--at cannot be combined with --since, --until or --step");
    const sinceMs = minuteOf("at", at);
    return { sinceMs, untilMs: sinceMs + MINUTE_MS, stepMs: MINUTE_MS };
  }
  if (since === undefined) {
    if ((until ?? step) !== undefined) throw invalid("--until and --step need --since");
    return undefined;
  }
  const sinceMs = minuteOf("since", since);
  const endMs = Math.min(stepStart(nowMs), parseTimestamp(until ?? "now", { name: "until", nowMs }));
  if (endMs <= sinceMs)
    throw invalid(`--until (${printTimestamp(endMs)}) must be after --since (${printTimestamp(sinceMs)})`);
  const untilMs = Math.ceil(endMs / MINUTE_MS) * MINUTE_MS;
  const leastMs = (untilMs - sinceMs) / ROWS;
  const fitting = STEPS_MS.find((ms) => ms >= leastMs) ?? Math.ceil(leastMs / DAY_MS) * DAY_MS;
  const stepMs = step === undefined ? fitting : parseDuration(step);
  if (stepMs <= 0 || stepMs % MINUTE_MS !== 0) throw invalid("--step must be whole minutes: 1m, 15m, 24h");
  // Redis stores precomputed averages for full hours.
  return { sinceMs: stepMs % HOUR_MS === 0 ? stepStart(sinceMs, { stepMs: HOUR_MS }) : sinceMs, untilMs, stepMs };
}
