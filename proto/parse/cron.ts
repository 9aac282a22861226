// Parses cron expressions: five fields (minute, hour, day of month, month, day of week) or a macro such as @daily.
// croner finds the matching times. This file limits it to the grammar of Vixie cron, and words the errors.

import type { UnixMs } from "../base/clock.ts";
import { type SwarmError, invalid } from "../base/errors.ts";
import { loadCroner } from "../base/on-demand.cjs";

/** A schedule on a wall clock without daylight saving. cron-next.ts applies it to a time zone. */
export interface Cron {
  /** The first matching minute after a time, or undefined if there is none. Both are wall clock times, read as UTC. */
  readonly nextAfter: (wallMs: UnixMs) => UnixMs | undefined;
  readonly isEveryHour: boolean;
}

interface Field {
  readonly name: string;
  readonly values: string;
  readonly stepMax: number;
}

const FIELDS: readonly Field[] = [
  { name: "minute", values: "0 to 59", stepMax: 60 },
  { name: "hour", values: "0 to 23", stepMax: 24 },
  { name: "day of month", values: "1 to 31", stepMax: 31 },
  { name: "month", values: "1 to 12 or a name from jan to dec", stepMax: 12 },
  { name: "day of week", values: "0 to 7 or a name from sun to sat", stepMax: 7 },
];

const MACROS: ReadonlyMap<string, string> = new Map([
  ["@yearly", "0 0 1 1 *"],
  ["@annually", "0 0 1 1 *"],
  ["@monthly", "0 0 1 * *"],
  ["@weekly", "0 0 * * 0"],
  ["@daily", "0 0 * * *"],
  ["@midnight", "0 0 * * *"],
  ["@hourly", "0 * * * *"],
]);

/** "*", "5" or "1-5", each with an optional step. This excludes croner's extensions, such as "L" and "5#2". */
const ITEM = /^(?:\*|(?:\d{1,4}|[a-z]{3})(?:-(?:\d{1,4}|[a-z]{3}))?)(?:\/\d{1,4})?$/;
/** `sloppyRanges` allows "5/2", which runs from 5 to the maximum. */
const OPTIONS = { mode: "5-part", sloppyRanges: true, utcOffset: 0 } as const;
const LENGTH_MAX = 256;

/** Throws InvalidArgument, naming the invalid field. */
export function parseCron(expression: string): Cron {
  if (expression.length > LENGTH_MAX)
    throw invalidSchedule(expression.slice(0, 40), `it is longer than ${LENGTH_MAX} characters`);
  const text = expression.trim().toLowerCase();
  if (text.startsWith("@") && !MACROS.has(text))
    throw invalidSchedule(expression, `valid macros are ${[...MACROS.keys()].join(", ")}`);
  const parts = (MACROS.get(text) ?? text).split(/\s+/);
  if (parts.length !== FIELDS.length)
    throw invalidSchedule(
      expression,
      `it must have five fields (minute, hour, day of month, month, day of week), for example "*/5 * * * *"`,
    );
  const { Cron: Schedule, CronPattern } = loadCroner();
  const pattern = FIELDS.map((field, at) =>
    (parts[at] ?? "")
      .split(",")
      .map((item) => checkedItem(field, { item, expression }))
      .join(","),
  ).join(" ");
  // As in Vixie cron, a day must match both day fields if one starts with a star, and otherwise either.
  const domAndDow = [parts[2], parts[4]].some((part) => part?.startsWith("*"));
  const schedule = new Schedule(pattern, { ...OPTIONS, domAndDow });
  return {
    nextAfter: (wallMs) => schedule.nextRun(new Date(wallMs))?.getTime(),
    isEveryHour: new CronPattern(pattern, undefined, OPTIONS).hour.every(Boolean),
  };
}

/** Returns one item of a field's list as croner needs it. It is checked alone, so that the error can quote it. */
function checkedItem(field: Field, { expression, item }: Readonly<Record<"item" | "expression", string>>): string {
  // croner rejects a step beyond the field's range, and reads "sun-sun" as one day.
  const adapted = item
    .replace(/(?<=\/)\d+/, (step) => String(Math.min(Number(step), field.stepMax)))
    .replace("-sun", field === FIELDS.at(-1) ? "-7" : "$&");
  const alone = FIELDS.map((each) => (each === field ? adapted : "*")).join(" ");
  // An open range of weekdays ends at 6, so it cannot start at 7.
  const isAllowed = ITEM.test(item) && !(field === FIELDS.at(-1) && /^0*7\//.test(item));
  if (item === "*" || (isAllowed && loadCroner().Cron.validate(alone, OPTIONS).valid)) return adapted;
  throw invalidSchedule(
    expression,
    `"${item}" is not a valid ${field.name}: it must be *, a number from ${field.values}, a range, or a list of them, each with an optional /STEP`,
  );
}

function invalidSchedule(expression: string, why: string): SwarmError {
  return invalid(`invalid schedule "${expression}": ${why}`);
}
