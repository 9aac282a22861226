// Which snapshots a volume keeps as time passes and as space runs short.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { HistoryInfo, HistoryKind } from "../../../../agent/volume/btrfs/history/entries.ts";
import { allowedCount, expiredOf, surplusOf } from "../../../../agent/volume/btrfs/history/retention.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const START = 1_800_000_000_000 + 7_123;

const entry = (createdAtMs: number, kind: HistoryKind = "timed"): HistoryInfo => ({
  id: String(createdAtMs),
  kind,
  createdAtMs,
});

/** The history after `minutes`, for a volume that changes in the minutes that `changes` accepts. */
function historyAfter(minutes: number, changes = (_minute: number) => true) {
  const taken: HistoryInfo[] = [];
  let entries: HistoryInfo[] = [];
  for (let minute = 0; minute <= minutes; minute++) {
    const nowMs = START + minute * MINUTE;
    if (changes(minute)) {
      taken.push(entry(nowMs));
      entries.push(taken.at(-1));
    }
    const expired = expiredOf(entries, { nowMs, isCurrent: true });
    entries = entries.filter((each) => !expired.includes(each));
  }
  return { entries, taken, nowMs: START + minutes * MINUTE };
}

const shownAt = (entries: readonly HistoryInfo[], atMs: number) =>
  entries.findLast(({ createdAtMs }) => createdAtMs <= atMs);

for (const [name, changes] of [
  ["a busy volume", () => true],
  ["a volume that changes now and then", (minute: number) => minute % 173 < 3],
  ["a volume that has been idle for days", (minute: number) => minute === 0],
] as const)
  test(`${name} shows each minute of the last hour and each hour of the last day`, () => {
    const { entries, nowMs, taken } = historyAfter(50 * 60 + 17, changes);
    const fullHourMs = Math.floor(nowMs / HOUR) * HOUR;
    const times = [
      ...Array.from({ length: 61 }, (_, back) => nowMs - back * MINUTE),
      ...Array.from({ length: 25 }, (_, back) => fullHourMs - back * HOUR),
    ];
    for (const atMs of times) assert.equal(shownAt(entries, atMs), shownAt(taken, atMs) ?? assert.fail());
    assert.ok(entries.length <= 61 + 25, String(entries.length));
  });

test("a copy that was moved away loses its last snapshot after a day", () => {
  const entries = [entry(START)];
  assert.deepEqual(expiredOf(entries, { nowMs: START + 23 * HOUR, isCurrent: false }), []);
  assert.deepEqual(expiredOf(entries, { nowMs: START + 27 * HOUR, isCurrent: false }), entries);
});

test("the newest ten releases stay for three days, and replaced data is left to the trash", () => {
  const releases = Array.from({ length: 12 }, (_, index) => entry(START + index * HOUR, "release"));
  const entries = [entry(START, "replaced"), ...releases];
  assert.deepEqual(expiredOf(entries, { nowMs: START + 70 * HOUR, isCurrent: true }), releases.slice(0, 2));
  assert.deepEqual(expiredOf(entries, { nowMs: START + 99 * HOUR, isCurrent: true }), releases);
  assert.deepEqual(surplusOf(entries, { nowMs: START + 12 * HOUR, count: 0 }), releases);
});

test("thinning keeps the span and the recent minutes, and the releases longest", () => {
  const { entries: timed, nowMs } = historyAfter(30 * 60);
  const release = entry(nowMs - 5 * HOUR, "release");
  const leftOf = (count: number) => {
    const surplus = surplusOf([...timed, release], { count, nowMs });
    return [...timed, release].filter((each) => !surplus.includes(each));
  };
  const ages = leftOf(12).map(({ createdAtMs }) => (nowMs - createdAtMs) / MINUTE);
  assert.equal(ages.length, 12);
  for (const [from, to] of [
    [0, 0],
    [1, 10],
    [11, 60],
    [61, 299],
    [24 * 60, Infinity],
  ])
    assert.ok(
      ages.some((age) => age >= from && age <= to),
      `${from} to ${to} in ${ages.join()}`,
    );
  assert.deepEqual(leftOf(2), [timed.at(-1), release]);
  assert.deepEqual(leftOf(1), [release]);
});

test("the number of snapshots falls gradually to none at the reserve", () => {
  const counts = [90, 35, 25, 16, 15, -5].map((availableBytes) =>
    allowedCount({ availableBytes, reserveBytes: 15, roomyBytes: 35 }),
  );
  assert.deepEqual(counts, [100, 100, 50, 5, 0, 0]);
});
