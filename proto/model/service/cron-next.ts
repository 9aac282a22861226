// Computes the next run of a cron expression in a time zone. Across a daylight saving change:
// - A schedule that matches every hour follows elapsed time. It runs in both repeated hours and does not make up
//   skipped ones.
// - A schedule that names hours follows the wall clock. A skipped time runs once after the jump, and a repeated time
//   runs only the first time.
// croner's own time zones fail the test of a skipped time in test/unit/proto/parse/cron.test.ts: they drop the day's run
// of "*/15 2 * * *". So croner sees only wall clock times.

import type { UnixMs } from "../../base/clock.ts";
import { SwarmError } from "../../base/errors.ts";
import type { Cron } from "../../parse/cron.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** Returns a zone's offset from UTC at a given time, in ms. */
export type ZoneOffset = (at: UnixMs) => number;

/** Takes an IANA name, or "" for UTC. Throws InvalidArgument for an unknown name. */
export function zoneOffset(timeZone: string): ZoneOffset {
  if (timeZone === "") return () => 0;
  const format = formatOf(timeZone);
  return (at) => {
    const name = format.formatToParts(at).find(({ type }) => type === "timeZoneName")?.value ?? "";
    const [, sign = "+", hours = 0, minutes = 0, seconds = 0] =
      /^GMT(?:([+-])(\d\d):(\d\d)(?::(\d\d))?)?$/.exec(name) ?? [];
    const ms = (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * 1_000;
    return sign === "-" ? -ms : ms;
  };
}

function formatOf(timeZone: string): Intl.DateTimeFormat {
  try {
    return new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  } catch (error) {
    throw new SwarmError(
      "InvalidArgument",
      `invalid time zone "${timeZone}": it must be an IANA name, for example Europe/Berlin`,
      { cause: error },
    );
  }
}

/** The first matching minute after `after`, or undefined if there is none (February 30). */
export function nextRun(
  cron: Cron,
  options: { readonly offset: ZoneOffset; readonly after: UnixMs },
): UnixMs | undefined {
  for (let { after } = options; ;) {
    const minute = Math.floor(after / MINUTE_MS) * MINUTE_MS;
    const horizon = minute + DAY_MS;
    const next = nextAcross(cron, after, changeBetween({ from: minute - DAY_MS, to: horizon }, options.offset));
    if (next === undefined || next <= horizon) return next;
    // The offset may differ beyond the horizon, so compute a distant run again from the day before it.
    after = Math.max(horizon, next - DAY_MS);
  }
}

/** A change of the zone's offset at the time `at`. */
interface Change {
  readonly at: UnixMs;
  readonly before: number;
  readonly after: number;
}

/** Assumes that a zone never changes twice in two days. Without a change, both offsets are equal. */
function changeBetween(range: Readonly<Record<"from" | "to", UnixMs>>, offset: ZoneOffset): Change {
  let { from, to } = range;
  const before = offset(from);
  const after = offset(to);
  if (before === after) return { at: from, before, after };
  while (to - from > MINUTE_MS) {
    const middle = Math.floor((from + to) / 2 / MINUTE_MS) * MINUTE_MS;
    if (offset(middle) === before) from = middle;
    else to = middle;
  }
  return { at: to, before, after };
}

/** The next run in a zone whose only change is `change`. */
function nextAcross({ isEveryHour, nextAfter }: Cron, after: UnixMs, change: Change): UnixMs | undefined {
  const [wallBefore, wallAfter] = [change.at + change.before, change.at + change.after];
  if (after < change.at) {
    const wall = nextAfter(after + change.before) ?? Infinity;
    if (wall < wallBefore) return wall - change.before;
    const isSkipped = wall < wallAfter;
    if (isSkipped && !isEveryHour) return change.at;
  }
  const resumesAt = isEveryHour ? wallAfter : Math.max(wallBefore, wallAfter);
  const wall = nextAfter(Math.max(after + change.after, resumesAt - 1));
  return wall === undefined ? undefined : wall - change.after;
}
