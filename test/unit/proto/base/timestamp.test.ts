// Tests parsing user-supplied times in several time zones, and across daylight saving changes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseTimestamp, printTimestamp } from "../../../../proto/base/timestamp.ts";

/** This is synchronous, so no other test sees the changed zone. */
function check(zone: string, now: string, cases: Readonly<Record<string, string>>): void {
  const before = process.env["TZ"];
  process.env["TZ"] = zone;
  try {
    for (const [text, wanted] of Object.entries(cases))
      assert.equal(printTimestamp(parseTimestamp(text, { name: "at", nowMs: Date.parse(now) })), wanted, text);
  } finally {
    if (before === undefined) delete process.env["TZ"];
    else process.env["TZ"] = before;
  }
}

test("parses durations, timestamps and seconds as times", () => {
  check("UTC", "2026-01-05T12:00:00Z", {
    now: "2026-01-05T12:00:00Z",
    "10m": "2026-01-05T11:50:00Z",
    "-2h": "2026-01-05T10:00:00Z",
    "3d": "2026-01-02T12:00:00Z",
    "-1d12h": "2026-01-04T00:00:00Z",
    "0": "1970-01-01T00:00:00Z",
    "1700000000.5": "2023-11-14T22:13:20Z",
    "2026-01-02T13:23:37.123456789+02:00": "2026-01-02T11:23:37Z",
  });
});

test("a time of day is the last such local time, and days begin at local midnight", () => {
  check("America/St_Johns", "2026-01-01T03:12:20-03:30", {
    "3:12": "2026-01-01T03:12:00-03:30",
    "03:12:21": "2025-12-31T03:12:21-03:30",
    today: "2026-01-01T00:00:00-03:30",
    Yesterday: "2025-12-31T00:00:00-03:30",
    "yesterday 14:00": "2025-12-31T14:00:00-03:30",
    "2025-12-30 14:00": "2025-12-30T14:00:00-03:30",
    "2025-12-30": "2025-12-29T20:30:00-03:30",
  });
});

test("a repeated or skipped time of day resolves to the last time the clock showed it", () => {
  check("Europe/Berlin", "2026-10-25T02:20:00+01:00", {
    "02:10": "2026-10-25T02:10:00+01:00",
    "02:30": "2026-10-25T02:30:00+02:00",
  });
  check("Europe/Berlin", "2026-03-30T00:30:00+02:00", {
    "02:30": "2026-03-28T02:30:00+01:00",
    yesterday: "2026-03-29T00:00:00+01:00",
    "1d": "2026-03-28T23:30:00+01:00",
  });
});

test("rejects an invalid time and names the flag", () => {
  for (const text of ["", "-", "24:00", "3:1", "yesterday noon", "2026-02-30", "2026-01-02T25:00", "9".repeat(20)])
    assert.throws(() => parseTimestamp(text, { name: "at", nowMs: 0 }), /invalid value for "at"/, text);
});
