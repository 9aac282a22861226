// Computes the next run of a cron expression in a time zone. Across a daylight saving change:
// - A schedule that matches every hour follows elapsed time. It runs in both repeated hours and does not make up
//   skipped ones.
// - A schedule that names hours follows the wall clock. A skipped time runs once after the jump, and a repeated time
//   runs only the first time.

import type { UnixMs } from "../../base/clock.ts";
import { SwarmError } from "../../base/errors.ts";
import type { Cron } from "../../parse/cron.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;

/** Upper limits on zone offsets from UTC. */
const AHEAD_MAX_MS = 15 * HOUR_MS;
const BEHIND_MAX_MS = 13 * HOUR_MS;
/** February 29 can be eight years away. */
const DAYS_MAX = 8 * 366 + 2;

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
  const { offset, after } = options;
  const today = Math.floor((after + offset(after)) / DAY_MS);
  // Checks adjacent days too, because setting the clock back at midnight can make days overlap.
  for (let day = today - 1; day < today + DAYS_MAX; day += 1) {
    const first = firstOfDay(cron, { day, offset, after });
    if (first === undefined) continue;
    const inNextDay = firstOfDay(cron, { day: day + 1, offset, after });
    return inNextDay === undefined ? first : Math.min(first, inNextDay);
  }
  return undefined;
}

function matchesDay(cron: Cron, day: number): boolean {
  const date = new Date(day * DAY_MS);
  if (!cron.months.has(date.getUTCMonth() + 1)) return false;
  const inMonth = cron.days.has(date.getUTCDate());
  const inWeek = cron.weekdays.has(date.getUTCDay());
  return cron.eitherDay ? inMonth || inWeek : inMonth && inWeek;
}

/** `day` counts local days since 1970-01-01. */
function firstOfDay(
  cron: Cron,
  options: { readonly day: number; readonly offset: ZoneOffset; readonly after: UnixMs },
): UnixMs | undefined {
  const { day, offset, after } = options;
  if (!matchesDay(cron, day)) return undefined;
  const change = changeAround(day * DAY_MS, offset);
  if ((day + 1) * DAY_MS - Math.min(change.before, change.after) <= after) return undefined;
  let first: UnixMs | undefined;
  for (const hour of cron.hours)
    for (const minute of cron.minutes) {
      const local = day * DAY_MS + hour * HOUR_MS + minute * MINUTE_MS;
      for (const at of timesOf(local, { change, everyHour: cron.hours.size === 24 }))
        if (at > after && (first === undefined || at < first)) first = at;
    }
  return first;
}

/** A change of the zone's offset at the time `at`. */
interface Change {
  readonly at: UnixMs;
  readonly before: number;
  readonly after: number;
}

/** Finds the offset change around a local day. Assumes that a zone never changes twice in two days. */
function changeAround(localDay: number, offset: ZoneOffset): Change {
  let from = localDay - AHEAD_MAX_MS;
  let to = localDay + DAY_MS + BEHIND_MAX_MS;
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

/** The instants at which a local time triggers a run, in order. */
function timesOf(local: number, options: { readonly change: Change; readonly everyHour: boolean }): readonly UnixMs[] {
  const { change, everyHour } = options;
  const times = [local - change.before].filter((at) => at < change.at);
  const later = local - change.after;
  if (later >= change.at) times.push(later);
  if (everyHour) return times;
  return times.length === 0 ? [change.at] : times.slice(0, 1);
}
