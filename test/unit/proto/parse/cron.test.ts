// Tests cron expressions: matching, the next run, and daylight saving changes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { parseCron } from "../../../../proto/parse/cron.ts";
import { nextRun, zoneOffset } from "../../../../proto/model/service/cron-next.ts";

const MINUTE = 60_000;
const DAY = 86_400_000;

/** The next `count` runs after a time, in ISO form to the minute, UTC. */
function runs(expression: string, from: string, options: { readonly zone?: string; readonly count?: number } = {}) {
  const { zone = "", count = 3 } = options;
  const cron = parseCron(expression);
  const offset = zoneOffset(zone);
  const found: string[] = [];
  let after = Date.parse(from);
  for (let made = 0; made < count; made += 1) {
    const next = nextRun(cron, { offset, after });
    if (next === undefined) break;
    found.push(new Date(next).toISOString().slice(0, 16));
    after = next;
  }
  return found;
}

test("fields, steps, lists, names and keywords have their cron meaning", () => {
  const from = "2026-11-23T09:31:20Z";
  const cases: readonly (readonly [string, readonly string[]])[] = [
    ["*/5 * * * *", ["2026-11-23T09:35", "2026-11-23T09:40", "2026-11-23T09:45"]],
    ["7/20 * * * *", ["2026-11-23T09:47", "2026-11-23T10:07", "2026-11-23T10:27"]],
    ["0 9-17/4 * * mon-fri", ["2026-11-23T13:00", "2026-11-23T17:00", "2026-11-24T09:00"]],
    ["30 6,18 * * *", ["2026-11-23T18:30", "2026-11-24T06:30", "2026-11-24T18:30"]],
    ["0 0 * * 7", ["2026-11-29T00:00", "2026-12-06T00:00", "2026-12-13T00:00"]],
    ["0 0 * * fri-sun", ["2026-11-27T00:00", "2026-11-28T00:00", "2026-11-29T00:00"]],
    ["0 0 29 FEB *", ["2028-02-29T00:00", "2032-02-29T00:00", "2036-02-29T00:00"]],
    // If both day fields are restricted, either may match. If one has a star, the other decides.
    ["0 0 25 * tue", ["2026-11-24T00:00", "2026-11-25T00:00", "2026-12-01T00:00"]],
    ["0 0 */10 * mon", ["2026-12-21T00:00", "2027-01-11T00:00", "2027-02-01T00:00"]],
    ["@hourly", ["2026-11-23T10:00", "2026-11-23T11:00", "2026-11-23T12:00"]],
    ["@daily", ["2026-11-24T00:00", "2026-11-25T00:00", "2026-11-26T00:00"]],
    ["@weekly", ["2026-11-29T00:00", "2026-12-06T00:00", "2026-12-13T00:00"]],
    ["@monthly", ["2026-12-01T00:00", "2027-01-01T00:00", "2027-02-01T00:00"]],
    ["@Yearly", ["2027-01-01T00:00", "2028-01-01T00:00", "2029-01-01T00:00"]],
    ["*/90 * * * *", ["2026-11-23T10:00", "2026-11-23T11:00", "2026-11-23T12:00"]],
    ["0 0 * * sun-sun", ["2026-11-24T00:00", "2026-11-25T00:00", "2026-11-26T00:00"]],
    ["0 0 30 2 *", []],
  ];
  for (const [expression, expected] of cases) assert.deepEqual(runs(expression, from), expected, expression);
});

test("rejects an invalid schedule and names the field", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ["", /"": it must have five fields/],
    ["* * * *", /five fields/],
    ["* * * * * *", /five fields/],
    ["60 * * * *", /"60" is not a valid minute: it must be \*, a number from 0 to 59/],
    ["* 24 * * *", /"24" is not a valid hour/],
    ["* * 0 * *", /"0" is not a valid day of month/],
    ["* * * foo *", /"foo" is not a valid month: .*a name from jan to dec/],
    ["* * * * 8", /"8" is not a valid day of week: .*a name from sun to sat/],
    ["5-1 * * * *", /"5-1" is not a valid minute/],
    ["*/0 * * * *", /"\*\/0" is not a valid minute/],
    ["*-5 * * * *", /"\*-5" is not a valid minute/],
    ["1,,2 * * * *", /"" is not a valid minute/],
    ["-1 * * * *", /"-1" is not a valid minute/],
    ["0 0 L * *", /"l" is not a valid day of month/],
    ["0 0 * * 5#2", /"5#2" is not a valid day of week/],
    ["@reboot", /valid macros are @yearly, .*@hourly/],
    ["*".repeat(300), /longer than 256 characters/],
  ];
  for (const [expression, reason] of cases)
    assert.throws(() => parseCron(expression), { code: "InvalidArgument", message: reason }, expression);
  assert.throws(() => zoneOffset("Mars/Olympus"), { code: "InvalidArgument", message: /invalid time zone "Mars\/Ol/ });
});

test("a skipped wall clock time runs once, right after the jump", () => {
  const zone = "Europe/Berlin";
  // 2027-03-28: 02:00 CET is 03:00 CEST, 01:00 UTC.
  assert.deepEqual(runs("*/15 2 * * *", "2027-03-27T12:00:00Z", { zone }), [
    "2027-03-28T01:00",
    "2027-03-29T00:00",
    "2027-03-29T00:15",
  ]);
});

test("a repeated wall clock time runs at its first occurrence", () => {
  const zone = "Europe/Berlin";
  // 2026-10-25: 03:00 CEST is 02:00 CET, 01:00 UTC.
  assert.deepEqual(runs("30 2 * * *", "2026-10-24T12:00:00Z", { zone }), [
    "2026-10-25T00:30",
    "2026-10-26T01:30",
    "2026-10-27T01:30",
  ]);
});

test("a schedule for every hour follows elapsed time", () => {
  const zone = "America/New_York";
  assert.deepEqual(runs("0 * * * *", "2026-11-01T04:30:00Z", { zone, count: 4 }), [
    "2026-11-01T05:00",
    "2026-11-01T06:00",
    "2026-11-01T07:00",
    "2026-11-01T08:00",
  ]);
  assert.deepEqual(runs("30 * * * *", "2026-03-08T06:00:00Z", { zone }), [
    "2026-03-08T06:30",
    "2026-03-08T07:30",
    "2026-03-08T08:30",
  ]);
});

const range = (min: number, max: number): fc.Arbitrary<string> =>
  fc
    .tuple(fc.integer({ min, max }), fc.integer({ min, max }), fc.integer({ min: 1, max: 9 }))
    .map(([a, b, step]) => `${Math.min(a, b)}-${Math.max(a, b)}/${step}`);
const field = (min: number, max: number): fc.Arbitrary<string> =>
  fc.oneof(
    { weight: 2, arbitrary: fc.constant("*") },
    range(min, max),
    fc.integer({ min: 1, max: 9 }).map((step) => `*/${step}`),
    fc.uniqueArray(fc.integer({ min, max }).map(String), { minLength: 1, maxLength: 3 }).map((list) => list.join(",")),
  );
const days = fc.tuple(field(1, 31), field(1, 12), field(0, 7));
const ZONES = ["", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "America/Asuncion", "Asia/Kathmandu"];
/** Times around each clock change of a year. */
const time = fc
  .tuple(
    fc.constantFrom("2024-03-10", "2024-03-31", "2024-04-07", "2024-10-06", "2024-10-27", "2024-11-03", "2024-02-29"),
    fc.integer({ min: -30 * 60, max: 30 * 60 }),
  )
  .map(([date, minutes]) => Date.parse(date) + minutes * MINUTE);

/** Interprets the forms that `field` generates, independently of the parser. */
function matches(expression: string, local: number): boolean {
  const date = new Date(local);
  const fields = expression.split(" ");
  const has = (at: number, value: number, min = 0): boolean =>
    (fields[at] ?? "").split(",").some((item) => {
      const [range = "", step = "1"] = item.split("/");
      const [from = 0, to = from] = range === "*" ? [min, Infinity] : range.split("-").map(Number);
      return value >= from && value <= to && (value - from) % Number(step) === 0;
    });
  const inMonth = has(2, date.getUTCDate(), 1);
  const inWeek = has(4, date.getUTCDay()) || (date.getUTCDay() === 0 && has(4, 7));
  const eitherDay = !fields[2]?.startsWith("*") && !fields[4]?.startsWith("*");
  return (
    has(0, date.getUTCMinutes()) &&
    has(1, date.getUTCHours()) &&
    has(3, date.getUTCMonth() + 1, 1) &&
    (eitherDay ? inMonth || inWeek : inMonth && inWeek)
  );
}

test("a schedule for every hour fires at exactly the matching minutes", async () => {
  await fc.assert(
    fc.property(field(0, 59), days, fc.constantFrom(...ZONES), time, (minute, date, zone, after) => {
      const expression = `${minute} * ${date.join(" ")}`;
      const cron = parseCron(expression);
      const offset = zoneOffset(zone);
      let expected: number | undefined;
      for (let at = (Math.floor(after / MINUTE) + 1) * MINUTE; at <= after + 2 * DAY; at += MINUTE)
        if (matches(expression, at + offset(at))) {
          expected = at;
          break;
        }
      const next = nextRun(cron, { offset, after });
      if (expected === undefined) assert.ok(next === undefined || next > after + 2 * DAY);
      else assert.equal(next, expected);
    }),
    { numRuns: 60 },
  );
});

test("a schedule with specific hours fires once per wall clock time, and on time if the clock does not change", async () => {
  await fc.assert(
    fc.property(field(0, 59), fc.integer({ min: 0, max: 23 }), days, fc.constantFrom(...ZONES), time, (...given) => {
      const [minute, hour, date, zone, from] = given;
      const expression = `${minute} ${hour} ${date.join(" ")}`;
      const cron = parseCron(expression);
      const offset = zoneOffset(zone);
      const walls = new Set<number>();
      let after = from;
      for (let run = 0; run < 70; run += 1) {
        const next = nextRun(cron, { offset, after });
        if (next === undefined) return;
        assert.ok(next > after && next % MINUTE === 0);
        const wall = next + offset(next);
        assert.ok(!walls.has(wall), "no time on the wall comes twice");
        walls.add(wall);
        const hasJumped = offset(next) > offset(next - MINUTE);
        assert.ok(matches(expression, wall) || hasJumped, `${new Date(next).toISOString()} matches ${minute} ${hour}`);
        after = next;
      }
    }),
    { numRuns: 60 },
  );
});
