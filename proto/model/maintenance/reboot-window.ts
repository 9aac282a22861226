// The weekly period in which the leader reboots nodes, such as "Sun 03:00-05:00". Its days are those on which it opens.

import type { UnixMs } from "../../base/clock.ts";
import { invalid } from "../../base/errors.ts";
import type { ClusterSpec } from "../../gen/specs.ts";
import { type Cron, parseCron } from "../../parse/cron.ts";
import { nextRun, zoneOffset } from "../service/cron-next.ts";

const DAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
const RANGE = `(?:${DAYS.join("|")})(?:-(?:${DAYS.join("|")}))?`;
const TIME = String.raw`([01]?\d|2[0-3]):([0-5]\d)`;
const WINDOW = new RegExp(`^(?:(${RANGE}(?:,${RANGE}){0,6}) )?${TIME}-${TIME}$`);
/** A day, and a change of the clocks. */
const LENGTH_MAX_MS = 26 * 3_600_000;

export interface RebootWindow {
  readonly opensAtMs: UnixMs;
  readonly closesAtMs: UnixMs;
}

/** Throws InvalidArgument. */
export function parseRebootWindow(text: string): { readonly opens: Cron; readonly closes: Cron } {
  const [match, days = "sun-sat", ...times] = WINDOW.exec(text.toLowerCase()) ?? [];
  const [hour, minute, endHour, endMinute] = times.map(Number);
  if (match === undefined || (hour === endHour && minute === endMinute))
    throw invalid(
      `invalid reboot window ${JSON.stringify(text.slice(0, 80))}: it must be optional days and two different times, for example "Sun 03:00-05:00" or "Mon-Fri 23:00-01:00"`,
    );
  return {
    opens: parseCron(`${minute} ${hour} * * ${days.split(",").flatMap(daysOf).join(",")}`),
    closes: parseCron(`${endMinute} ${endHour} * * *`),
  };
}

/** The window that is open now, or else the next one. Undefined if the cluster has none. */
export function rebootWindowAt(
  { rebootTimeZone = "", rebootWindow = "" }: Pick<ClusterSpec, "rebootTimeZone" | "rebootWindow">,
  now: UnixMs,
): RebootWindow | undefined {
  if (rebootWindow === "") return undefined;
  const { closes, opens } = parseRebootWindow(rebootWindow);
  const offset = zoneOffset(rebootTimeZone);
  let opensAtMs = nextRun(opens, { offset, after: now - LENGTH_MAX_MS });
  while (opensAtMs !== undefined) {
    // A window that the clocks skip closes as it opens.
    const closesAtMs = nextRun(closes, { offset, after: opensAtMs - 1 }) ?? opensAtMs;
    if (closesAtMs > now) return { opensAtMs, closesAtMs };
    opensAtMs = nextRun(opens, { offset, after: opensAtMs });
  }
  return undefined;
}

/** Unlike in cron, a range may wrap around: "fri-mon". */
function daysOf(range: string): readonly number[] {
  const [from = 0, to = from] = range.split("-").map((day) => DAYS.indexOf(day));
  return Array.from({ length: ((to - from + 7) % 7) + 1 }, (_, index) => (from + index) % 7);
}
